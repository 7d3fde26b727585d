package index

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/foci-store/foci/internal/storage/segment"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// tableModel is an index, what it should hold, and what it should have held.
type tableModel struct {
	t     *rapid.T
	opts  *Options
	disk  *vfs.Crashable
	gate  gate
	held  bool
	x     *Index
	now   map[string]string
	past  []map[string]string // after each commit; the cursor says which
	scans []openScan
}

// openScan is a scan under way and what it has yet to find.
type openScan struct {
	*scan
	want map[string]string
	keys []string
}

// TestTablesAndPebble does random things to an index with small tables and to a map:
// changes, look-ups, scans that go on while rows are changed and spilled, flushes,
// restarts and crashes. After a crash the index must be as it was after one commit,
// the one that its cursor names.
func TestTablesAndPebble(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := &tableModel{t: t, now: map[string]string{}, disk: vfs.NewCrashable()}
		m.past = []map[string]string{{}}
		m.open(m.disk)
		defer func() {
			m.release()
			m.closeScans()
			m.x.Close()
		}()
		t.Repeat(map[string]func(*rapid.T){
			"commit":  m.commit,
			"commit2": m.commit,
			"get":     m.get,
			"begin":   m.begin,
			"step":    m.step,
			"flush":   m.flush,
			"hold":    m.hold,
			"restart": m.restart,
			"crash":   m.crash,
			"":        func(*rapid.T) {},
		})
	})
}

func (m *tableModel) open(disk *vfs.Crashable) {
	m.disk = disk
	m.opts = testOptions(m.gate.on(disk))
	m.opts.MemTableBytes = 3 << 10
	x, err := Open(m.opts, vfs.WaitForSpace(m.opts.FS, time.Millisecond))
	if err == nil {
		err = x.Settle()
	}
	if err != nil {
		m.t.Fatal(err)
	}
	m.x = x
}

var anyKey = rapid.Custom(func(t *rapid.T) string {
	kind := rapid.SampledFrom([]string{"h", "n", "v", "o" + strings.Repeat("_", keyLen-4)}).Draw(t, "kind")
	if kind[0] == 'o' { // its keys have one length
		return kind + rapid.StringOfN(rapid.RuneFrom([]rune("ab")), 4, 4, -1).Draw(t, "rest")
	}
	return kind + rapid.StringOfN(rapid.RuneFrom([]rune("ab")), 0, 4, -1).Draw(t, "rest")
})

func (m *tableModel) commit(t *rapid.T) {
	m.x.mu.RLock()
	waits := m.held && m.x.active.bytes >= m.x.limit
	m.x.mu.RUnlock()
	if waits {
		m.release()
	}
	next := maps.Clone(m.now)
	rows := m.x.NewRows()
	for range rapid.IntRange(1, 12).Draw(t, "rows") {
		key := anyKey.Draw(t, "key")
		if rapid.IntRange(0, 2).Draw(t, "delete") == 0 {
			_ = rows.remove(append(rows.memory, key...))
			delete(next, key)
			continue
		}
		row := rapid.StringOfN(rapid.RuneFrom([]rune("xyz")), 0, 40, -1).Draw(t, "row")
		_ = rows.setMeta([]byte(key), []byte(row))
		next[key] = row
	}
	_ = rows.SetMeta(&Meta{Cursor: segment.Pos{Segment: uint64(len(m.past))}})
	if err := rows.Commit(); err != nil {
		t.Fatal(err)
	}
	_ = rows.Close()
	m.now = next
	m.past = append(m.past, next)
}

func (m *tableModel) get(t *rapid.T) {
	key := anyKey.Draw(t, "key")
	got, err := m.x.get([]byte{}, []byte(key))
	want, ok := m.now[key]
	if err != nil || (got != nil) != ok || string(got) != want {
		t.Fatalf("row of %q is %q, %v, want %q", key, got, err, want)
	}
}

// begin begins a scan; sometimes it looks at all.
func (m *tableModel) begin(t *rapid.T) {
	kind := rapid.SampledFrom([]byte("hnov")).Draw(t, "kind")
	from := string(kind)
	if kind == 'o' {
		from += strings.Repeat("_", keyLen-4)
	}
	from += rapid.StringOfN(rapid.RuneFrom([]rune("ab")), 0, 2, -1).Draw(t, "from")
	s := openScan{want: m.now, keys: within(m.now, from, string(kind+1))}
	var err error
	if s.scan, err = m.x.scan([]byte(from), []byte{kind + 1}); err != nil {
		t.Fatal(err)
	}
	if rapid.Bool().Draw(t, "late") {
		s.seek([]byte(from))
		m.scans = append(m.scans, s)
		if len(m.scans) > 3 {
			m.finish(t, 0)
		}
		return
	}
	s.seek([]byte(from))
	m.scans = append(m.scans, s)
	m.finish(t, len(m.scans)-1)
}

// step goes on with a scan, or seeks in it.
func (m *tableModel) step(t *rapid.T) {
	if len(m.scans) == 0 {
		return
	}
	i := rapid.IntRange(0, len(m.scans)-1).Draw(t, "scan")
	s := &m.scans[i]
	if len(s.keys) > 1 && rapid.Bool().Draw(t, "seek") {
		n := rapid.IntRange(1, len(s.keys)-1).Draw(t, "by")
		s.keys = s.keys[n:]
		s.seek([]byte(s.keys[0]))
		s.check(t)
		return
	}
	s.check(t)
	if len(s.keys) > 0 {
		s.keys = s.keys[1:]
		s.next()
		s.check(t)
	}
}

func (s *openScan) check(t *rapid.T) {
	switch {
	case (s.key != nil) != (len(s.keys) > 0):
		t.Fatalf("a scan is at %q, and %q are to come", s.key, s.keys)
	case s.key != nil && (string(s.key) != s.keys[0] || string(s.row) != s.want[s.keys[0]]):
		t.Fatalf("a scan is at %q %q, want %q %q", s.key, s.row, s.keys[0], s.want[s.keys[0]])
	}
}

func (m *tableModel) finish(t *rapid.T, i int) {
	s := &m.scans[i]
	for s.check(t); len(s.keys) > 0; s.check(t) {
		s.keys = s.keys[1:]
		s.next()
	}
	if err := s.close(); err != nil {
		t.Fatal(err)
	}
	m.scans = slices.Delete(m.scans, i, i+1)
}

func (m *tableModel) closeScans() {
	for i := range m.scans {
		_ = m.scans[i].close()
	}
	m.scans = nil
}

func (m *tableModel) flush(t *rapid.T) {
	m.release()
	if err := m.x.Flush(); err != nil {
		t.Fatal(err)
	}
}

func (m *tableModel) hold(*rapid.T) {
	if m.held {
		m.release()
		return
	}
	m.held = true
	m.gate.Lock()
}

func (m *tableModel) release() {
	if m.held {
		m.gate.Unlock()
	}
	m.held = false
}

func (m *tableModel) restart(t *rapid.T) {
	m.release()
	m.closeScans()
	m.x.Close()
	m.open(m.disk)
	m.compare(t)
}

// crash goes on with what a crash leaves.
func (m *tableModel) crash(t *rapid.T) {
	how := vfs.Crash{Keep: rapid.SampledFrom([]int{0, 50, 100}).Draw(t, "keep"), Unit: vfs.Page, Source: rapid.Uint64().Draw(t, "source")}
	clone := m.disk.Clone(how)
	m.release()
	m.closeScans()
	m.x.Close()
	m.open(clone)
	meta, err := m.x.Meta()
	if err != nil {
		t.Fatal(err)
	}
	at := int(meta.Cursor.Segment)
	m.past, m.now = m.past[:at+1], m.past[at]
	m.compare(t)
}

func (m *tableModel) compare(t *rapid.T) {
	var want []byte
	for _, key := range slices.Sorted(maps.Keys(m.now)) {
		want = fmt.Appendf(want, "%q %x\n", key, m.now[key])
	}
	got, err := m.x.Dump()
	if err != nil {
		t.Fatal(err)
	}
	var rest []byte
	for line := range bytes.Lines(got) {
		if !bytes.HasPrefix(line, []byte(`"m`)) {
			rest = append(rest, line...)
		}
	}
	if !bytes.Equal(rest, want) {
		t.Fatalf("the index has\n%s\nwant\n%s", rest, want)
	}
}

// within are the keys of a map from lower up to upper, in order.
func within(rows map[string]string, lower, upper string) (keys []string) {
	for key := range rows {
		if lower <= key && key < upper {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}
