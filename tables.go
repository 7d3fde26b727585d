package foci

import (
	"slices"
	"strconv"
	"strings"
)

// Tables lists route tables in order of preference. Tables in the same element have equal rank:
// {{0, 1}, {2}} uses tables 0 and 1 equally and falls back to table 2.
type Tables [][]Table

// TablesInOrder returns a ranking in which each table is preferred to the next.
func TablesInOrder(tables ...Table) Tables {
	var all Tables
	for _, t := range tables {
		all = append(all, []Table{t})
	}
	return all
}

// Rank returns the index of the element that contains table, or len(t) if table is not listed.
func (t Tables) Rank(table Table) int {
	for i, sameRank := range t {
		if slices.Contains(sameRank, table) {
			return i
		}
	}
	return len(t)
}

// Widest returns the largest number of tables that share a rank, and at least 1.
func (t Tables) Widest() int {
	widest := 1
	for _, sameRank := range t {
		widest = max(widest, len(sameRank))
	}
	return widest
}

// List returns the tables in their order.
func (t Tables) List() []Table { return slices.Concat(t...) }

// String returns the ranking in the format that [ParseTables] accepts, such as "0+1,2".
func (t Tables) String() string {
	var b strings.Builder
	for i, sameRank := range t {
		for j, table := range sameRank {
			switch {
			case j > 0:
				b.WriteByte('+')
			case i > 0:
				b.WriteByte(',')
			}
			b.WriteString(strconv.FormatUint(uint64(table), 10))
		}
	}
	return b.String()
}

// ParseTables parses a ranking such as "0+1,2". Commas separate ranks, best first, and + joins
// tables of equal rank. The empty string yields no tables.
func ParseTables(s string) (Tables, error) {
	if s == "" {
		return nil, nil
	}
	var all Tables
	for rank := range strings.SplitSeq(s, ",") {
		var sameRank []Table
		for part := range strings.SplitSeq(rank, "+") {
			n, err := strconv.ParseUint(strings.TrimSpace(part), 10, 32)
			if err != nil {
				return nil, Errorf(Invalid, "tables %.80q: want table numbers in order of preference, like 2,0 or 0+1,2", s)
			}
			sameRank = append(sameRank, Table(n))
		}
		all = append(all, sameRank)
	}
	return all, all.Check()
}

// Check returns an [Invalid] error if t has more than [MaxAddrs] tables, a table number of
// [MaxTable] or more, or a duplicate.
func (t Tables) Check() error {
	list := t.List()
	if len(list) > MaxAddrs {
		return Errorf(Invalid, "tables lists %d tables, but a node has at most %d addresses", len(list), MaxAddrs)
	}
	for i, table := range list {
		switch {
		case table >= MaxTable:
			return Errorf(Invalid, "tables: table %d, want at most %d", table, MaxTable-1)
		case slices.Contains(list[:i], table):
			return Errorf(Invalid, "tables: table %d is listed twice", table)
		}
	}
	return nil
}
