package command

import (
	"os"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// optionalPrefix is the header prefix that marks a column as optional. Optional columns are dropped
// when the table is too wide.
const optionalPrefix = "~"

const (
	columnGap    = 2  // spaces between columns
	minCellWidth = 12 // minimum width of a wrapped column
)

// Width returns the maximum length of an output line: $COLUMNS if it is set, as in ps, or else the
// width of the terminal. Zero means no limit.
func (a *App) Width() int {
	if n, err := strconv.Atoi(os.Getenv("COLUMNS")); err == nil && n > 0 {
		return n
	}
	if f, ok := a.Stdout.(*os.File); ok {
		return terminalWidth(f)
	}
	return 0
}

// fit shrinks a table to at most width characters. It first drops empty columns, then drops optional columns from the
// right, and finally wraps the widest columns. The argument named optional has one entry per column. The second result
// names the dropped columns that contained information.
func fit(rows [][]string, optional []bool, width int) (fitted [][]string, omitted []string) {
	if width == 0 || len(rows) == 0 {
		return rows, nil
	}
	for _, emptyOnly := range []bool{true, false} {
		for i := len(optional) - 1; i >= 0 && totalWidth(rows) > width; i-- {
			if emptyOnly && hasValues(rows, i, "", "-") || !emptyOnly && !optional[i] {
				continue
			}
			if hasValues(rows, i, "", "-", "0", "0B") {
				omitted = append(omitted, rows[0][i])
			}
			optional = slices.Delete(optional, i, i+1)
			for r := range rows {
				if len(rows[r]) == len(optional)+1 {
					rows[r] = slices.Delete(slices.Clone(rows[r]), i, i+1)
				}
			}
		}
	}
	slices.Reverse(omitted)
	return wrapped(rows, width), omitted
}

// hasValues reports whether a column contains any value other than the given placeholders.
func hasValues(rows [][]string, column int, placeholders ...string) bool {
	return slices.ContainsFunc(rows[1:], func(r []string) bool {
		return len(r) == len(rows[0]) && !slices.Contains(placeholders, r[column])
	})
}

// widths returns the width of each column. The last cell of a short row spans the remaining
// columns, so it is not counted.
func widths(rows [][]string) []int {
	n := 0
	for _, r := range rows {
		n = max(n, len(r))
	}
	w := make([]int, n)
	for _, r := range rows {
		for i, cell := range r {
			if i < len(r)-1 || len(r) == len(w) {
				w[i] = max(w[i], utf8.RuneCountInString(cell))
			}
		}
	}
	return w
}

func totalWidth(rows [][]string) int {
	n := -columnGap
	for _, w := range widths(rows) {
		n += w + columnGap
	}
	return n
}

// wrapped wraps cells onto further lines until the rows fit in width.
func wrapped(rows [][]string, width int) [][]string {
	limits := widths(rows)
	for over := totalWidth(rows) - width; over > 0; {
		widest := 0
		for i := range limits {
			if limits[i] >= limits[widest] {
				widest = i
			}
		}
		cut := min(over, limits[widest]-minCellWidth)
		if cut <= 0 {
			break
		}
		// Cut only half of the excess, because another column may then be the widest.
		limits[widest] -= max(1, cut/2)
		over -= max(1, cut/2)
	}
	var all [][]string
	for _, r := range rows {
		all = append(all, wrapRow(r, limits, width)...)
	}
	return all
}

// wrapRow splits one row into several lines, so that each cell fits its column's limit.
func wrapRow(row []string, limits []int, width int) [][]string {
	var lines [][]string
	at := 0
	for i, cell := range row {
		limit := limits[i]
		if i == len(row)-1 {
			limit = max(minCellWidth, width-at)
		}
		at += limits[i] + columnGap
		for n, part := range wrap(cell, limit) {
			if n == len(lines) {
				lines = append(lines, make([]string, i, len(row)))
			}
			for len(lines[n]) < i {
				lines[n] = append(lines[n], "")
			}
			lines[n] = append(lines[n], part)
		}
	}
	return lines
}

// lines renders rows as text with aligned columns.
func lines(rows [][]string) string {
	var b strings.Builder
	w := widths(rows)
	for _, r := range rows {
		for i, cell := range r {
			b.WriteString(cell)
			if i < len(r)-1 {
				b.WriteString(strings.Repeat(" ", w[i]+columnGap-utf8.RuneCountInString(cell)))
			}
		}
		b.WriteByte('\n')
	}
	return b.String()
}

// wrap splits s into lines of at most limit characters. It prefers to break after a space, and then
// after punctuation.
func wrap(s string, limit int) (lines []string) {
	for utf8.RuneCountInString(s) > limit {
		cut := len(string([]rune(s)[:limit]))
		for _, signs := range []string{" ", "/,:-"} {
			if at := strings.LastIndexAny(s[:cut], signs); at > cut/3 {
				cut = at + 1
				break
			}
		}
		lines = append(lines, strings.TrimRight(s[:cut], " "))
		s = s[cut:]
	}
	return append(lines, s)
}

// HelpWidth is the maximum length of a line of help. Longer lines are hard to read.
const HelpWidth = 100

// Reflow rewraps the paragraphs of text to width. It leaves indented lines unchanged, because they
// are examples and tables.
func Reflow(text string, width int) string {
	var out, paragraph []string
	end := func() {
		if len(paragraph) > 0 {
			out = append(out, wrap(strings.Join(paragraph, " "), width)...)
		}
		paragraph = nil
	}
	for _, l := range strings.Split(text, "\n") {
		if l != "" && l[0] != ' ' {
			paragraph = append(paragraph, l)
			continue
		}
		end()
		out = append(out, l)
	}
	end()
	return strings.Join(out, "\n")
}
