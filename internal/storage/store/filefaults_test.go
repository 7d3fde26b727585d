package store

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/datadir"
	"github.com/foci-store/foci/internal/testing/storetest"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// The kinds of files that a backend has, by their names in its directory. A file of none
// of these kinds fails the test: give it a row in docs/internals/storage-format.md.
var fileKinds = []struct {
	row  string
	name *regexp.Regexp
}{
	{"newest segment", regexp.MustCompile(`^segments/newest$`)},
	{"sealed segment", regexp.MustCompile(`^segments/[0-9a-f]{16}\.seg$`)},
	{"summary", regexp.MustCompile(`^segments/[0-9a-f]{16}\.sum$`)},
	{"`manifest.0`", regexp.MustCompile(`^segments/manifest\.0$`)},
	{"`manifest.1`", regexp.MustCompile(`^segments/manifest\.1$`)},
	{"`end`", regexp.MustCompile(`^segments/end$`)},
	{"`backend.json`", regexp.MustCompile(`^backend\.json$`)},
	{"`LOCK`", regexp.MustCompile(`^LOCK$`)},
	{"`digest`", regexp.MustCompile(`^digest$`)},
	{"`scrub`", regexp.MustCompile(`^scrub$`)},
	{"`index.damaged`", regexp.MustCompile(`^index\.damaged$`)},
	{"index: `.sst`", regexp.MustCompile(`^index/[0-9]+\.sst$`)},
	{"index: `MANIFEST`", regexp.MustCompile(`^index/MANIFEST-[0-9]+$`)},
	{"index: `OPTIONS`", regexp.MustCompile(`^index/OPTIONS-[0-9]+$`)},
	{"index: `.log`", regexp.MustCompile(`^index/[0-9]+\.log$`)},
	{"index: `marker.format-version`", regexp.MustCompile(`^index/marker\.format-version\.`)},
	{"index: `marker.manifest`", regexp.MustCompile(`^index/marker\.manifest\.`)},
}

// fileFaults are what happens to a file, in several ways, given what is in it and was
// in it before; without a way it is deleted. A way that changes nothing does not count.
var fileFaults = []struct {
	column string
	ways   []func(now, before []byte) []byte
}{
	{"cut", []func(now, before []byte) []byte{
		func(now, _ []byte) []byte { return now[:max(1, len(now))-1] },
		func(now, _ []byte) []byte { return now[:len(now)*2/3] },
		func([]byte, []byte) []byte { return []byte{} },
	}},
	{"zeroed", []func(now, before []byte) []byte{
		func(now, _ []byte) []byte { return zeroFrom(now, len(now)*2/3) },
		func(now, _ []byte) []byte { return zeroFrom(now, 0) },
	}},
	{"deleted", nil},
	{"one bit flipped", []func(now, before []byte) []byte{
		func(now, _ []byte) []byte { return flipped(now, 10) },
		func(now, _ []byte) []byte { return flipped(now, len(now)/2) },
		func(now, _ []byte) []byte { return flipped(now, len(now)-2) },
	}},
	{"an older copy", []func(now, before []byte) []byte{func(_, before []byte) []byte { return before }}},
}

func zeroFrom(b []byte, at int) []byte {
	return append(bytes.Clone(b[:at]), make([]byte, len(b)-at)...)
}

func flipped(b []byte, at int) []byte {
	b = bytes.Clone(b)
	if at >= 0 && at < len(b) {
		b[at] ^= 1
	}
	return b
}

// outcomes are what may come of a fault, from good to bad.
var outcomes = []string{"served", "repaired", "corrupt", "not ready", "refused"}

// cell is the outcomes of one fault of one kind of file.
type cell map[string]bool

func (c cell) String() string {
	var said []string
	for _, o := range outcomes {
		if c[o] {
			said = append(said, o)
		}
	}
	if len(said) == 0 {
		return "–"
	}
	return strings.Join(said, " or ")
}

// is reports whether the document says all outcomes of a cell, and, with all, nothing
// worse than repaired that was not seen: whether an index is used or rebuilt may depend on
// what was under way.
func (c cell) is(documented string, all bool) bool {
	words := strings.Split(documented, " or ")
	for o := range c {
		if !slices.Contains(words, o) {
			return false
		}
	}
	for _, w := range words {
		if all && worse(w, "repaired") && w != "corrupt" && !c[w] {
			return false
		}
	}
	return documented != ""
}

// row writes cells as the row of a table.
func row(cells []cell) (line string) {
	for _, c := range cells {
		line += " | " + c.String()
	}
	return line + " |"
}

// worse reports whether an outcome is worse than another.
func worse(a, b string) bool { return slices.Index(outcomes, a) > slices.Index(outcomes, b) }

// stopped does a fault to a file of a stopped node, and starts the node twice. The
// second start is not worse than the first; it may be the first to notice.
func (d *faultDir) stopped(name string, harm func(now, before []byte) []byte, now, before map[string][]byte, said cell) {
	c := d.copyOf(d.path)
	if name == "index.damaged" {
		if err := os.WriteFile(filepath.Join(c.path, name), nil, 0o600); err != nil {
			d.t.Fatal(err)
		}
	}
	if !c.harm(name, harm, now[name], before[name]) {
		return
	}
	b, first := c.open()
	said[first] = true
	if b != nil {
		closeIt(d.t, b)
	}
	b, second := c.open()
	if worse(second, first) && second != "repaired" {
		d.t.Errorf("%s: %s at the first start, %s at the second", name, first, second)
	}
	if b != nil {
		closeIt(d.t, b)
	}
}

// settle waits until the backend has stopped writing summaries.
func (d *faultDir) settle(b *Backend) {
	if b.opts.WritesSummaries {
		awaitSummaries(d.t, b)
	}
}

// age stores records in steps, and returns what was in the files at an earlier time: in
// the newest segment in the same one, in all others in one before it.
func (d *faultDir) age(b *Backend, first int) (before map[string][]byte) {
	d.t.Helper()
	d.puts(b, first, 14)
	d.settle(b)
	before = d.files()
	d.puts(b, first+14, 8)
	if err := b.reader.Index().Flush(); err != nil {
		d.t.Fatal(err)
	}
	newest := ""
	d.settle(b)
	now := d.files()
	for name := range now {
		if strings.HasSuffix(name, ".seg") {
			newest = max(newest, name)
		}
	}
	before[newest] = now[newest]
	before[datadir.IdentityFile] = bytes.Replace(now[datadir.IdentityFile], []byte(currentFormat), []byte(`"format":1,`), 1)
	d.puts(b, first+22, 2)
	d.settle(b)
	return before
}

// running does a fault to a file of a running node, which goes on to store records, and
// is started again.
func (d *faultDir) running(row string, harm func(now, before []byte) []byte, said, later cell) {
	c := d.copyOf(d.path)
	b := open(d.t, c.options())
	defer func() {
		if b != nil {
			closeIt(d.t, b)
		}
	}()
	if row == "`index.damaged`" {
		b.reader.Index().Distrust(b.indexOptions())
	}
	before := c.age(b, 40)
	now := c.files()
	name := c.find(row, now)
	if name == "" || !c.harm(name, harm, now[name], before[name]) {
		return
	}
	c.log.n.Store(0)
	said[c.served(b)] = true
	for i := range 3 {
		r := storetest.Record(record.OpPut, fmt.Sprint("later ", i), int64(100+i), []byte("later"), nil)
		if _, err := storetest.Put(b, r); err == nil {
			if _, err := c.m.Add(r); err != nil {
				d.t.Fatal(err)
			}
		} else if k := foci.KindOf(err); k == foci.ReadOnly {
			c.unknown = append(c.unknown, r)
		} else if k != foci.Corrupt {
			d.t.Errorf("%s: put: %v", name, err)
		}
	}
	closeIt(d.t, b)
	var then string
	b, then = c.open()
	later[then] = true
}

// faultRow does all faults to one kind of file: what comes of them when the node is
// stopped, when it is running, and at its next start. Unless all is set it does each in
// one way only.
func faultRow(killed, closed *faultDir, before map[string][]byte, row string, all bool) (stopped, running, later []cell) {
	for _, f := range fileFaults {
		ways := f.ways
		switch {
		case ways == nil:
			ways = append(ways, nil)
		case !all:
			ways = ways[len(ways)/2 : len(ways)/2+1]
		}
		a, b, c := cell{}, cell{}, cell{}
		for _, way := range ways {
			for _, d := range []*faultDir{killed, closed} {
				now := d.files()
				if row == "`index.damaged`" {
					now["index.damaged"] = []byte{}
				}
				if name := d.find(row, now); name != "" && (all || len(a) == 0) {
					d.stopped(name, way, now, before, a)
				}
			}
			closed.running(row, way, b, c)
		}
		stopped, running, later = append(stopped, a), append(running, b), append(later, c)
	}
	return stopped, running, later
}

// documentedFaults are the rows of the tables under a heading of docs/internals/storage-format.md.
func documentedFaults(t *testing.T, heading string) map[string][]string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("..", "..", "..", "docs", "internals", "storage-format.md"))
	if err != nil {
		t.Fatal(err)
	}
	_, section, found := strings.Cut(string(text), "\n### "+heading+"\n")
	if !found {
		t.Fatalf("docs/internals/storage-format.md has no heading %q", heading)
	}
	section, _, _ = strings.Cut(section, "\n#")
	rows := map[string][]string{}
	for line := range strings.Lines(section) {
		cells := strings.Split(strings.Trim(line, "| \n"), " | ")
		if len(cells) == len(fileFaults)+1 {
			rows[cells[0]] = cells[1:]
		}
	}
	return rows
}

// TestFaultsOfFiles does every fault to every kind of file of a backend, one at a time.
// What comes of it stands in docs/internals/storage-format.md. FOCI_FAULTS=all does each fault in
// all ways.
func TestFaultsOfFiles(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	d := &faultDir{t: t, path: t.TempDir(), m: storetest.NewModel(), log: new(warnings)}
	b := open(t, d.options())
	d.puts(b, 0, 12)
	scrubbed(t, b)
	sumsHold(t, b) // so that they are saved
	closeIt(t, b)
	first := d.files()
	summarizing := d.options()
	summarizing.WritesSummaries = true
	b = open(t, summarizing)
	before := d.age(b, 12)
	before["digest"], before["scrub"] = first["digest"], first["scrub"]
	killed := d.copyOf(d.path)
	scrubbed(t, b)
	sumsHold(t, b)
	closeIt(t, b)
	tables := map[string]map[string][]string{}
	for _, heading := range []string{"While the node is stopped", "While the node is running", "At the next start of a node that was running"} {
		tables[heading] = documentedFaults(t, heading)
	}
	for _, k := range fileKinds {
		t.Run(k.row, func(t *testing.T) {
			t.Parallel()
			killed, closed := *killed, *d
			killed.t, closed.t = t, t
			cached := !strings.Contains(k.row, "index")
			killed.cached, closed.cached = cached, cached
			all := os.Getenv("FOCI_FAULTS") == "all"
			stopped, running, later := faultRow(&killed, &closed, before, k.row, all)
			for heading, got := range map[string][]cell{
				"While the node is stopped": stopped, "While the node is running": running,
				"At the next start of a node that was running": later,
			} {
				if want := tables[heading][k.row]; !slices.EqualFunc(got, want, func(c cell, want string) bool { return c.is(want, all) }) {
					t.Errorf("%s:\n| %s%s\ndocumented: %q", heading, k.row, row(got), want)
				}
			}
		})
	}
	for heading, rows := range tables {
		if len(rows) != len(fileKinds)+1 { // and the names of the columns
			t.Errorf("%s: %d rows are documented, %d kinds of files are tested", heading, len(rows)-1, len(fileKinds))
		}
	}
}
