package cli

import (
	"os"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// minor marks a column in the header of a table: it is left out where there is no room.
const minor = "~"

const (
	gap       = 2  // spaces between columns
	leastCell = 12 // no column becomes narrower by wrapping
)

// width is how many characters a line of output may have: that of the terminal or, as for
// ps, of $COLUMNS; 0: any number.
func (a *app) width() int {
	if n, err := strconv.Atoi(os.Getenv("COLUMNS")); err == nil && n > 0 {
		return n
	}
	if f, ok := a.stdout.(*os.File); ok {
		return terminalWidth(f)
	}
	return 0
}

// fit has a table take at most width characters: it leaves out columns that say nothing at all, then
// minor ones from the right, and then wraps the widest. It returns the names of those that are lacking although
// they say something. minors has an entry for each column that may be left out, or not.
func fit(rows [][]string, minors []bool, width int) (fitted [][]string, lacking []string) {
	if width == 0 || len(rows) == 0 {
		return rows, nil
	}
	for _, silent := range []bool{true, false} {
		for i := len(minors) - 1; i >= 0 && total(rows) > width; i-- {
			if silent && says(rows, i, "", "-") || !silent && !minors[i] {
				continue
			}
			if says(rows, i, "", "-", "0", "0B") {
				lacking = append(lacking, rows[0][i])
			}
			minors = slices.Delete(minors, i, i+1)
			for r := range rows {
				if len(rows[r]) == len(minors)+1 {
					rows[r] = slices.Delete(slices.Clone(rows[r]), i, i+1)
				}
			}
		}
	}
	slices.Reverse(lacking)
	return wrapped(rows, width), lacking
}

// says reports whether a column has more than some values.
func says(rows [][]string, column int, nothing ...string) bool {
	return slices.ContainsFunc(rows[1:], func(r []string) bool {
		return len(r) == len(rows[0]) && !slices.Contains(nothing, r[column])
	})
}

// widths are those of the columns. The last cell of a shorter row reaches over all that follow.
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

func total(rows [][]string) int {
	n := -gap
	for _, w := range widths(rows) {
		n += w + gap
	}
	return n
}

// wrapped continues cells on further lines, until the rows fit.
func wrapped(rows [][]string, width int) [][]string {
	limits := widths(rows)
	for over := total(rows) - width; over > 0; {
		widest := 0
		for i := range limits {
			if limits[i] >= limits[widest] {
				widest = i
			}
		}
		cut := min(over, limits[widest]-leastCell)
		if cut <= 0 {
			break
		}
		// Not below the next widest: then that one is cut, too.
		limits[widest] -= max(1, cut/2)
		over -= max(1, cut/2)
	}
	var all [][]string
	for _, r := range rows {
		all = append(all, wrapRow(r, limits, width)...)
	}
	return all
}

// wrapRow is a row as lines of cells that are within the limits.
func wrapRow(row []string, limits []int, width int) [][]string {
	var lines [][]string
	at := 0
	for i, cell := range row {
		limit := limits[i]
		if i == len(row)-1 {
			limit = max(leastCell, width-at)
		}
		at += limits[i] + gap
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

// lines are the rows with spaces between their cells.
func lines(rows [][]string) string {
	var b strings.Builder
	w := widths(rows)
	for _, r := range rows {
		for i, cell := range r {
			b.WriteString(cell)
			if i < len(r)-1 {
				b.WriteString(strings.Repeat(" ", w[i]+gap-utf8.RuneCountInString(cell)))
			}
		}
		b.WriteByte('\n')
	}
	return b.String()
}

// wrap cuts a text into lines of at most limit characters, after a space or a sign if one is near.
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

// helpWidth is how long a line of help is at most: longer ones are hard to read.
const helpWidth = 100

// flowed breaks the paragraphs of a text anew. Indented lines are examples and tables: they stay.
func flowed(text string, width int) string {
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
