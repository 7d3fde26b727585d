package meshview

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"unicode/utf8"
)

// MaxPictureNodes is the largest number of members that the page draws as a picture by default.
// With more members, the lines hide each other and the matrix is easier to read.
const MaxPictureNodes = 20

// These lengths are in the units of the drawing, which are pixels at its natural size.
const (
	nodeHeight = 40
	charWidth  = 9   // generous width of one character of a node's name
	strandGap  = 9   // distance between the lines of a link
	groupGap   = 0.6 // additional distance between groups, as a fraction of the distance between nodes
)

// Point is a position in a drawing.
type Point struct{ X, Y int }

func pointAt(x, y float64) Point { return Point{int(math.Round(x)), int(math.Round(y))} }

// Picture places the members on an ellipse, with the members of a group next to each other. It holds
// no measurements, so it changes only when the state of the mesh or a line's weight changes.
type Picture struct {
	Left, Top, Width, Height int
	Bands                    []Band
	Nodes                    []PlacedNode
	Edges                    []Edge
}

// Band is the background and the label of a group, or of the node clients.
type Band struct {
	Label   string
	Clients bool
	Path    string
	Width   int
	LabelAt Point
}

// PlacedNode is a node's box. Point is the center of the box.
type PlacedNode struct {
	*Node
	Point
	Label                    string // Label is the node's name, shortened to fit.
	Left, Top, Width, Height int    // These fields give the box relative to its center.
}

// Edge holds the lines between two members.
type Edge struct {
	A, B    *Node
	Path    string // Path is the center line, which receives the clicks.
	Summary string // Summary describes the lines in words.
	Faint   bool   // Faint reports that one of the members is down.
	Lines   []Line
}

// Line draws a strand, or the path through a relay.
type Line struct {
	Strand
	Color  int
	Path   string
	Weight int   // Weight is 0, 1 or 2, and grows with the traffic.
	Mark   Point // Mark is the position of the state's icon.
}

// Marked reports whether the line has an icon.
func (l Line) Marked() bool { return l.State > Active && l.State != Opening }

// GroupLabel returns the title under which the drawings show a node.
func (n *Node) GroupLabel() string {
	switch len(n.Groups) {
	case 0:
		return "Node clients"
	case 1:
		return fmt.Sprintf("Group %d", n.Groups[0])
	}
	return "Groups " + strings.ReplaceAll(strings.Trim(fmt.Sprint(n.Groups), "[]"), " ", ", ")
}

// sections splits the nodes into runs that have the same groups.
func (g *Graph) sections() (all [][]*Node) {
	for i, n := range g.Nodes {
		if i == 0 || !slices.Equal(n.Groups, g.Nodes[i-1].Groups) {
			all = append(all, nil)
		}
		all[len(all)-1] = append(all[len(all)-1], n)
	}
	return all
}

// ellipse holds the two radii of the ellipse, whose center is the origin.
type ellipse struct{ rx, ry float64 }

// at returns the point at an angle, clockwise from the top, moved outward by the given distance.
func (e ellipse) at(angle, outward float64) Point {
	return pointAt((e.rx+outward)*math.Sin(angle), -(e.ry+outward)*math.Cos(angle))
}

// Picture lays out the members and the lines that the filter selects.
func (g *Graph) Picture(f Filter) *Picture {
	sections := g.sections()
	boxWidth := 64
	for _, n := range g.Nodes {
		boxWidth = max(boxWidth, 28+charWidth*utf8.RuneCountInString(shorten(n.Name)))
	}
	band := boxWidth + 24
	slots := float64(len(g.Nodes)) + groupGap*float64(len(sections))
	step := 2 * math.Pi / max(slots, 1)
	e := ellipse{rx: max(270, float64(boxWidth+20)/step)}
	e.ry = max(0.76*e.rx, float64(band+8)/(step*(1+groupGap)))
	e.rx = max(e.rx, e.ry)

	p := new(Picture)
	position := map[*Node]Point{}
	var angle float64
	for i, section := range sections {
		span := step * float64(len(section)-1)
		if i == 0 {
			angle = -span / 2 // The first group is centered at the top.
		}
		p.Bands = append(p.Bands, e.band(section[0], angle, span, band))
		for _, n := range section {
			position[n] = e.at(angle, 0)
			p.Nodes = append(p.Nodes, PlacedNode{
				Node: n, Point: position[n], Label: shorten(n.Name),
				Left: -boxWidth / 2, Top: -nodeHeight / 2, Width: boxWidth, Height: nodeHeight,
			})
			angle += step
		}
		angle += step * groupGap
	}
	p.Left, p.Top = -int(e.rx)-band/2-48, -int(e.ry)-band/2-34
	p.Width, p.Height = -2*p.Left, -2*p.Top
	for i, a := range g.Nodes {
		for _, b := range g.Nodes[i+1:] {
			if edge := g.edge(f, a, b, position); len(edge.Lines) > 0 {
				p.Edges = append(p.Edges, edge)
			}
		}
	}
	return p
}

// band returns the band of the nodes that start at the angle from and cover the angle span.
func (e ellipse) band(first *Node, from, span float64, width int) Band {
	const overhang = 0.04 // angle by which the band extends beyond the outer nodes
	a, b := e.at(from-overhang, 0), e.at(from+span+overhang, 0)
	large := 0
	if span+2*overhang > math.Pi {
		large = 1
	}
	band := Band{
		Label: first.GroupLabel(), Clients: first.IsClient(), Width: width,
		Path: fmt.Sprintf("M%d %dA%.0f %.0f 0 %d 1 %d %d", a.X, a.Y, e.rx, e.ry, large, b.X, b.Y),
	}
	// The label is centered outside the band, so a label at the side needs more distance.
	middle := from + span/2
	halfLabel := 4.6 * float64(len(band.Label))
	band.LabelAt = e.at(middle, float64(width)/2+16+halfLabel*math.Abs(math.Sin(middle))*0.8)
	return band
}

// shorten keeps the start and the end of a long name, because names often differ only at the end.
func shorten(name string) string {
	const head, tail = 5, 6
	if r := []rune(name); len(r) > head+tail+1 {
		return string(r[:head]) + "…" + string(r[len(r)-tail:])
	}
	return name
}

func (g *Graph) edge(f Filter, a, b *Node, position map[*Node]Point) Edge {
	there, back := g.Link(a, b), g.Link(b, a)
	pa, pb := position[a], position[b]
	e := Edge{A: a, B: b, Faint: a.Down || b.Down, Path: fmt.Sprintf("M%d %dL%d %d", pa.X, pa.Y, pb.X, pb.Y)}
	dx, dy := float64(pb.X-pa.X), float64(pb.Y-pa.Y)
	length := math.Hypot(dx, dy)
	strands := strandsOf(f, there, back)
	var words []string
	for i, s := range strands {
		place := float64(i) - float64(len(strands)-1)/2
		x, y := float64(pa.X)-dy/length*place*strandGap, float64(pa.Y)+dx/length*place*strandGap
		from, to := pointAt(x, y), pointAt(x+dx, y+dy)
		along := 0.5 + place*22/length // The icons of a link are staggered so that they do not overlap.
		if length > 400 {
			along -= 0.12 // Long lines cross each other near their middle.
		}
		e.Lines = append(e.Lines, Line{
			Strand: s, Color: g.Color(s.Table), Weight: weight(s.Traffic), Mark: pointAt(x+dx*along, y+dy*along),
			Path: fmt.Sprintf("M%d %dL%d %d", from.X, from.Y, to.X, to.Y),
		})
		words = append(words, fmt.Sprintf("table %d %v", s.Table, s.State))
	}
	for _, l := range []*Link{there, back} {
		if l.Relay == nil {
			continue
		}
		words = append(words, fmt.Sprintf("%s reaches %s through %s", l.From.Name, l.To.Name, l.Relay.Name))
		if l == there || l.Relay != there.Relay {
			e.Lines = append(e.Lines, relayLine(position[l.From], position[l.Relay], position[l.To]))
		}
	}
	e.Summary = fmt.Sprintf("%s and %s: %s", a.Name, b.Name, strings.Join(words, ", "))
	return e
}

// relayLine returns two curves that meet at the relay. They bend away from the straight lines, which
// belong to the links to and from the relay.
func relayLine(from, via, to Point) Line {
	bend := func(a, b Point) Point {
		dx, dy := float64(b.X-a.X), float64(b.Y-a.Y)
		x, y := float64(a.X+b.X)/2, float64(a.Y+b.Y)/2
		k := 64 / math.Hypot(dx, dy)
		if -dy*x+dx*y > 0 {
			k = -k // Bend toward the center of the picture.
		}
		return pointAt(x-dy*k, y+dx*k)
	}
	c1, c2 := bend(from, via), bend(via, to)
	return Line{
		Strand: Strand{State: Relayed},
		Path:   fmt.Sprintf("M%d %dQ%d %d %d %dQ%d %d %d %d", from.X, from.Y, c1.X, c1.Y, via.X, via.Y, c2.X, c2.Y, to.X, to.Y),
		Mark:   Point{(from.X + 2*c1.X + via.X) / 4, (from.Y + 2*c1.Y + via.Y) / 4},
	}
}

// weight maps bytes per second to the thickness of a line.
func weight(traffic float64) int {
	switch {
	case traffic >= 10<<20:
		return 2
	case traffic >= 64<<10:
		return 1
	}
	return 0
}
