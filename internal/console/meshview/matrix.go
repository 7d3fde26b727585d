package meshview

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"
)

// These lengths are in the units of the drawing.
const (
	cellStep   = 22 // distance between neighboring cells
	sectionGap = 8  // additional distance between groups
)

// Matrix has one cell for each direction of each link. A row holds the links that one member dials.
type Matrix struct {
	Box
	Sections []Section
	Rows     []Row
}

// Section marks the rows and columns of a group. From and To are distances from the first cell.
type Section struct {
	Label            string
	From, To, Middle int
}

// Row is a member's row. Offset is the distance of the row, and of the member's column, from the first cell.
type Row struct {
	*Node
	Label  string
	Offset int
	Cells  []Cell
}

// Cell is the link from the member of its row to the member of its column.
type Cell struct {
	To       *Node
	Offset   int
	Strand         // Strand is the path that describes the link best.
	Color    int   // Color is the color of Strand.Table.
	Empty    bool  // Empty reports that there is no link, or that the filter hides it.
	Impaired bool  // Impaired reports that the link works although one of its tables has failed.
	Others   []int // Others lists the colors of further tables that are in use.
	Summary  string
}

// Matrix lays out the links that the filter selects.
func (g *Graph) Matrix(f Filter) *Matrix {
	m := new(Matrix)
	offset, longest := 0, 2
	for _, section := range g.sections() {
		s := Section{Label: section[0].GroupLabel(), From: offset}
		for _, n := range section {
			m.Rows = append(m.Rows, Row{Node: n, Label: shorten(n.Name), Offset: offset})
			longest = max(longest, utf8.RuneCountInString(shorten(n.Name)))
			offset += cellStep
		}
		s.To, s.Middle = offset-2, (s.From+offset)/2
		if len(s.Label)*7 > s.To-s.From { // A narrow section gets a short label.
			s.Label = strings.NewReplacer("Groups ", "G", "Group ", "G", "Node clients", "NC", " ", "").Replace(s.Label)
		}
		m.Sections = append(m.Sections, s)
		offset += sectionGap
	}
	for i := range m.Rows {
		row := &m.Rows[i]
		for j := range m.Rows {
			if i != j {
				row.Cells = append(row.Cells, g.cell(f, g.Link(row.Node, m.Rows[j].Node), m.Rows[j].Offset))
			}
		}
	}
	margin := 56 + 7*longest
	m.Left, m.Top, m.Width, m.Height = -margin, -margin, margin+offset, margin+offset
	return m
}

// SectionLine returns the distance of the groups' lines from the first cell.
func (m *Matrix) SectionLine() int { return m.Left + 26 }

// SectionLabel returns the distance of the groups' labels from the first cell.
func (m *Matrix) SectionLabel() int { return m.Left + 18 }

// cellOrder lists the states by how well they describe a link: a path that carries requests comes first.
var cellOrder = []State{Failover, Active, Returning, Standby, Opening, Failed}

func (g *Graph) cell(f Filter, l *Link, offset int) Cell {
	c := Cell{To: l.To, Offset: offset}
	strands := strandsOf(f, l)
	var words []string
	for _, s := range strands {
		words = append(words, fmt.Sprintf("table %d %v", s.Table, s.State))
	}
	switch {
	case l.Relay != nil:
		c.State, words = Relayed, append(words, "relayed by "+l.Relay.Name)
	case l.From.Report == nil:
		c.Empty, words = true, []string{"no report"}
	case len(strands) == 0:
		c.Empty, words = true, []string{"no path to show"}
	default:
		c.Strand = slices.MinFunc(strands, func(a, b Strand) int { return slices.Index(cellOrder, a.State) - slices.Index(cellOrder, b.State) })
		c.Color = g.Color(c.Table)
		for _, s := range strands {
			if s.Table != c.Table && s.State == Active {
				c.Others = append(c.Others, g.Color(s.Table))
			}
		}
		c.Impaired = c.State != Failed && slices.ContainsFunc(strands, func(s Strand) bool { return s.State == Failed })
	}
	c.Summary = fmt.Sprintf("%s to %s: %s", l.From.Name, l.To.Name, strings.Join(words, ", "))
	return c
}
