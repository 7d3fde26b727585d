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
	nodeHeight = 44
	charWidth  = 9    // generous width of one character of a node's name
	strandGap  = 9    // distance between the lines of a link
	groupGap   = 0.6  // additional distance between groups, as a fraction of the distance between nodes
	flatness   = 0.68 // height of the ellipse as a fraction of its width
)

// Point is a position in a drawing.
type Point struct{ X, Y int }

func pointAt(x, y float64) Point { return Point{int(math.Round(x)), int(math.Round(y))} }

// Box is a rectangle in a drawing.
type Box struct{ Left, Top, Width, Height int }

func (b Box) union(o Box) Box {
	left, top := min(b.Left, o.Left), min(b.Top, o.Top)
	return Box{left, top, max(b.Left+b.Width, o.Left+o.Width) - left, max(b.Top+b.Height, o.Top+o.Height) - top}
}

func (b Box) grow(by int) Box { return Box{b.Left - by, b.Top - by, b.Width + 2*by, b.Height + 2*by} }

func (b Box) overlaps(o Box) bool {
	u := b.union(o)
	return u.Width < b.Width+o.Width && u.Height < b.Height+o.Height
}

// Picture places the members on an ellipse, with the members of a group next to each other.
type Picture struct {
	Box
	Frames []Frame
	Nodes  []PlacedNode
	Edges  []Edge
}

// Frame is the background and the label of a group, or of the node clients.
type Frame struct {
	Box
	Label   string
	Clients bool
	LabelAt Point
}

// PlacedNode is a node's box. Point is the center of the box, and Box is relative to that center.
type PlacedNode struct {
	*Node
	Point
	Box
	Label string // Label is the node's name, shortened to fit.
}

// bounds returns the node's box in the coordinates of the picture.
func (n PlacedNode) bounds() Box { return Box{n.X + n.Left, n.Y + n.Top, n.Width, n.Height} }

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

// Automatic is the one group in which the drawings show all storage nodes of an automatic cluster.
const Automatic = 0

// GroupLabel returns the title under which the drawings show a node.
func (n *Node) GroupLabel() string {
	switch len(n.Groups) {
	case 0:
		return "Node clients"
	case 1:
		if n.Groups[0] == Automatic {
			return "Nodes"
		}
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

// Picture lays out the members and the lines that the filter selects.
func (g *Graph) Picture(f Filter) *Picture {
	const minRadius, maxRadius = 300, 1200
	p := g.place(minRadius)
	for radius := minRadius; radius < maxRadius && p.crowded(); radius += 20 {
		p = g.place(float64(radius))
	}
	position := map[*Node]Point{}
	for _, n := range p.Nodes {
		position[n.Node] = n.Point
	}
	for i, a := range g.Nodes {
		for _, b := range g.Nodes[i+1:] {
			if edge := g.edge(f, a, b, position); len(edge.Lines) > 0 {
				p.Edges = append(p.Edges, edge)
			}
		}
	}
	return p
}

// place puts the nodes clockwise on an ellipse with the given horizontal radius. Node clients are
// centered at the bottom. If there are none, the first group is centered at the top.
func (g *Graph) place(radius float64) *Picture {
	p, sections := new(Picture), g.sections()
	if len(sections) == 0 {
		return p
	}
	width := 72
	for _, n := range g.Nodes {
		width = max(width, 32+charWidth*utf8.RuneCountInString(shorten(n.Name)))
	}
	step := 2 * math.Pi / (float64(len(g.Nodes)) + groupGap*float64(len(sections)))
	angle := -step * float64(len(sections[0])-1) / 2
	if last := sections[len(sections)-1]; last[0].IsClient() {
		angle = math.Pi + step*(float64(len(last)+1)/2+groupGap)
	}
	for _, section := range sections {
		for _, n := range section {
			p.Nodes = append(p.Nodes, PlacedNode{
				Node: n, Label: shorten(n.Name), Box: Box{-width / 2, -nodeHeight / 2, width, nodeHeight},
				Point: pointAt(radius*math.Sin(angle), -flatness*radius*math.Cos(angle)),
			})
			angle += step
		}
		angle += step * groupGap
		frame := frameOf(p.Nodes[len(p.Nodes)-len(section):])
		p.Frames, p.Box = append(p.Frames, frame), p.union(frame.grow(4))
	}
	return p
}

// frameOf returns the frame around the nodes of a group. The label is on the side that faces away
// from the center, where no lines cross it.
func frameOf(nodes []PlacedNode) Frame {
	const padding, labelHeight = 14, 22
	f := Frame{Box: nodes[0].bounds(), Label: nodes[0].GroupLabel(), Clients: nodes[0].IsClient()}
	for _, n := range nodes {
		f.Box = f.union(n.bounds())
	}
	f.Box = f.grow(padding)
	f.LabelAt = Point{f.Left + f.Width/2, f.Top - 3}
	if f.Top > 0 {
		f.LabelAt.Y = f.Top + f.Height + 3
	}
	labelWidth := 24 + charWidth*len(f.Label)
	if spare := (f.Width - labelWidth) / 2; spare > 0 && len(nodes) > 1 {
		f.LabelAt.X += min(max(f.LabelAt.X, -spare), spare) // A frame at the side has its label in the outer corner.
	}
	f.Box = f.union(Box{f.LabelAt.X - labelWidth/2, f.LabelAt.Y - labelHeight + 4, labelWidth, 2*labelHeight - 8})
	return f
}

// crowded reports whether two nodes or two frames are too close to each other.
func (p *Picture) crowded() bool {
	for i, a := range p.Nodes {
		if slices.ContainsFunc(p.Nodes[:i], func(b PlacedNode) bool { return a.bounds().grow(8).overlaps(b.bounds()) }) {
			return true
		}
	}
	for i, a := range p.Frames {
		if slices.ContainsFunc(p.Frames[:i], func(b Frame) bool { return a.grow(6).overlaps(b.Box) }) {
			return true
		}
	}
	return false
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
	length := max(math.Hypot(dx, dy), 1)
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
	if len(strands) == 0 && len(e.Lines) > 0 {
		e.Path = e.Lines[0].Path // There is no straight line to click.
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
		k := 64 / max(math.Hypot(dx, dy), 1)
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
	case traffic >= 256<<10:
		return 1
	}
	return 0
}
