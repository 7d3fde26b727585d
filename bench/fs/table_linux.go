package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// objects is the column for foci put and foci get.
var objects = system{name: "objects", title: "`foci put` or `get`"}

// cell identifies a figure by the names of its row and its column.
type cell struct{ row, column string }

// results holds the figures of all runs.
type results map[cell][]float64

func (r results) add(row, column string, figure float64) {
	r[cell{row, column}] = append(r[cell{row, column}], figure)
}

// median returns the median of a cell over all runs, or zero if the cell was not measured.
func (r results) median(row, column string) float64 {
	of := slices.Sorted(slices.Values(r[cell{row, column}]))
	if len(of) == 0 {
		return 0
	}
	return (of[(len(of)-1)/2] + of[len(of)/2]) / 2
}

// table formats the results as Markdown. The value in parentheses is Foci's speed divided by the
// speed in that column.
func (r results) table(columns []system, rows []workload) string {
	if slices.ContainsFunc(rows, func(w workload) bool { return r.median(w.name, objects.name) > 0 }) {
		columns = append(slices.Clone(columns), objects)
	}
	var b strings.Builder
	b.WriteString("| work |")
	for _, y := range columns {
		fmt.Fprintf(&b, " %s |", y.title)
	}
	fmt.Fprintf(&b, " target |\n|%s\n", strings.Repeat("---|", len(columns)+2))
	for _, w := range rows {
		fmt.Fprintf(&b, "| %s |", w.title)
		for _, y := range columns {
			fmt.Fprintf(&b, " %s |", r.figure(w, y.name))
		}
		fmt.Fprintf(&b, " %s |\n", r.verdict(w))
	}
	return b.String()
}

func (r results) figure(w workload, column string) string {
	value := r.median(w.name, column)
	if value == 0 {
		return ""
	}
	text := fmt.Sprintf("%.0f", value)
	if value < 20 {
		text = fmt.Sprintf("%.2f", value)
	}
	if ours := r.median(w.name, "foci"); ours > 0 && column != "foci" {
		text += fmt.Sprintf(" (%.2f)", w.ratio(ours, value))
	}
	return text
}

// verdict returns the row's target. If the needed figures were measured, the result also says whether Foci meets the
// target.
func (r results) verdict(w workload) string {
	ours, reference, factor := r.median(w.name, cmp.Or(w.subject, "foci")), w.target, 1.0
	text := fmt.Sprint(w.target)
	if w.against != "" {
		reference, factor = r.median(w.name, w.against), w.target
		text += " × " + titleOf(w.against)
	}
	if w.subject != "" {
		text += ", for " + titleOf(w.subject)
	}
	switch {
	case ours == 0 || reference == 0:
		return text
	case w.ratio(ours, reference) >= factor:
		return text + ": met"
	}
	return text + ": not met"
}

func titleOf(column string) string {
	all := append(slices.Clone(systems), objects)
	return all[slices.IndexFunc(all, func(y system) bool { return y.name == column })].title
}

// ratio returns how many times better the figure ours is than theirs.
func (w workload) ratio(ours, theirs float64) float64 {
	if w.lowerIsBetter {
		return theirs / ours
	}
	return ours / theirs
}
