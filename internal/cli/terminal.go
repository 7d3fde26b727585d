package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/vbauerster/mpb/v8"
	"github.com/vbauerster/mpb/v8/cwriter"
	"github.com/vbauerster/mpb/v8/decor"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/cli/localcluster"
	"github.com/foci-store/foci/internal/operate/topology"
)

// All human-readable output goes through this file. Keys, names and error texts come from other
// machines, and may contain control characters, escape sequences or text-direction overrides that a
// terminal would act on. Such characters are escaped, for example as \x1b. Object content is not
// text and is written unchanged.

// message writes a message to standard error, prefixed with "foci: ". Continuation lines, such as
// the result of each replica, are indented.
func (a *app) message(format string, args ...any) {
	writeMessage(a.stderr, "%s", a.withNodeNames(fmt.Sprintf(format, args...)))
}

// writeMessage formats a message like app.message, but writes it to w and does not add node names.
func writeMessage(w io.Writer, format string, args ...any) {
	lines := strings.Split(fmt.Sprintf(format, args...), "\n")
	for i := range lines {
		lines[i] = escapeText(lines[i])
	}
	fmt.Fprintf(w, "foci: %s\n", strings.Join(lines, "\n  "))
}

// childLine relays a line of output from a node of a local cluster. It uses a single write, because
// several nodes share standard error.
func (a *app) childLine(n localcluster.Node, line string) {
	fmt.Fprintf(a.stderr, "%s: %s\n", n.Name, escapeText(line))
}

// line writes one line of a command's output.
func (a *app) line(format string, args ...any) error {
	_, err := fmt.Fprintln(a.stdout, escapeText(fmt.Sprintf(format, args...)))
	return err
}

// table writes rows under a header, in columns that fit the terminal. A ~ before a column name
// marks the column as optional.
func (a *app) table(header string, rows [][]string) error {
	names := strings.Fields(header)
	optional := make([]bool, len(names))
	for i := range names {
		names[i], optional[i] = strings.CutPrefix(names[i], optionalPrefix)
	}
	return a.columns(append([][]string{names}, rows...), optional...)
}

// columns writes rows in columns.
func (a *app) columns(rows [][]string, optional ...bool) error {
	safe := make([][]string, len(rows))
	for i, r := range rows {
		for _, cell := range r {
			safe[i] = append(safe[i], escapeText(cell))
		}
	}
	fitted, omitted := fit(safe, optional, a.width())
	_, err := io.WriteString(a.stdout, lines(fitted))
	if text := strings.Join(omitted, ", "); text != "" && text != a.omittedColumns { // With --watch, print the note only once.
		a.omittedColumns = text
		a.message("columns omitted to fit the terminal: %s", text)
	}
	return err
}

// writeJSON writes v as one line of JSON. It escapes unprintable characters, for example as \u009b,
// which does not change the decoded value.
func writeJSON(w io.Writer, v any) error {
	text, err := json.Marshal(v)
	if err != nil {
		return err
	}
	_, err = w.Write(append(display.Escape(text, jsonEscape), '\n'))
	return err
}

// printable returns a key for display. It quotes the key if the key contains unprintable
// characters, such as a newline, or starts with a quote. JSON output uses keys unchanged.
func printable(key string) string {
	if !utf8.ValidString(key) || strings.ContainsFunc(key, unprintable) || strings.HasPrefix(key, `"`) {
		return strconv.Quote(key)
	}
	return key
}

// escapeText returns text with unprintable characters, and bytes that are not UTF-8, escaped
// as \n, \x1b and \u202e.
func escapeText(s string) string {
	return display.Text(s)
}

// unprintable reports whether r is anything other than a letter, mark, number, punctuation
// character, symbol or ASCII space.
func unprintable(r rune) bool { return !unicode.IsPrint(r) }

// jsonEscape appends the JSON escape of r. It need not handle invalid UTF-8, which encoding/json
// never produces.
func jsonEscape(dst []byte, r rune, _ []byte) []byte {
	if r > 0xffff {
		r -= 0x10000
		return fmt.Appendf(dst, `\u%04x\u%04x`, 0xd800+r>>10, 0xdc00+r&0x3ff)
	}
	return fmt.Appendf(dst, `\u%04x`, r)
}

// minProgressSize is the size in bytes below which a transfer shows no progress bar, because the bar
// would only flicker.
const minProgressSize = 8 << 20

// bar is the progress bar of one transfer. A nil bar displays nothing.
type bar struct {
	all *mpb.Progress
	one *mpb.Bar
}

// onTerminal reports whether standard error is a terminal and --json is off.
func (a *app) onTerminal() bool {
	f, ok := a.stderr.(*os.File)
	return ok && !a.json && cwriter.IsTerminal(int(f.Fd()))
}

// bar starts a progress bar for a transfer of total bytes. total is -1 if the size is unknown.
func (a *app) bar(name string, total int64) *bar {
	if !a.onTerminal() || total >= 0 && total < minProgressSize {
		return nil
	}
	b := &bar{all: mpb.New(mpb.WithOutput(a.stderr))}
	b.one = b.all.AddBar(max(total, 0),
		mpb.BarRemoveOnComplete(),
		mpb.PrependDecorators(decor.Name(escapeText(name)+" ")),
		mpb.AppendDecorators(decor.CountersKibiByte("% .1f / % .1f"), decor.AverageSpeed(decor.SizeB1024(0), " % .1f"), decor.Name(", "), decor.AverageETA(decor.ET_STYLE_GO), decor.Name(" left")),
	)
	return b
}

// interactive reports whether the command is interactive and can prompt for confirmation.
func (a *app) interactive() bool {
	f, ok := a.stdin.(*os.File)
	return ok && a.onTerminal() && cwriter.IsTerminal(int(f.Fd()))
}

// moveProgress is the progress bar of a layout change. A nil moveProgress displays nothing.
type moveProgress struct {
	bar
	total int64 // estimated number of objects to move
	state atomic.Pointer[string]
}

// progress starts a progress bar for moving an estimated total number of objects.
func (a *app) progress(total int64) *moveProgress {
	if !a.onTerminal() {
		return nil
	}
	m := &moveProgress{bar: bar{all: mpb.New(mpb.WithOutput(a.stderr))}, total: max(total, 1)}
	m.state.Store(new(string))
	m.one = m.all.AddBar(m.total,
		mpb.BarRemoveOnComplete(),
		mpb.PrependDecorators(decor.CountersNoUnit("%d of about %d objects ")),
		mpb.AppendDecorators(decor.Any(func(decor.Statistics) string { return *m.state.Load() })),
	)
	return m
}

// show updates the progress.
func (m *moveProgress) show(left []client.MoveReport) {
	if m == nil {
		return
	}
	state, moved := "", int64(0)
	for i := range left {
		moved += left[i].Objects
		state = topology.MoveState(&left[i])
		if left[i].Why != "" {
			state += ", blocked: " + escapeText(left[i].Why)
		}
	}
	m.state.Store(&state)
	m.one.SetTotal(max(m.total, moved+1), false)
	m.one.SetCurrent(moved)
}

// explainAfter is how long a command waits before it explains the delay.
const explainAfter = 2 * time.Second

// waiting prints the given message on a terminal, unless the returned function is called within
// explainAfter.
func (a *app) waiting(text string) (ended func()) {
	if !a.onTerminal() {
		return func() {}
	}
	t := time.AfterFunc(explainAfter, func() { a.message("%s", text) })
	return func() { t.Stop() }
}

func (m *moveProgress) done() {
	if m != nil {
		m.bar.done()
	}
}

// reader wraps r so that reads advance the bar.
func (b *bar) reader(r io.Reader) io.Reader {
	if b == nil {
		return r
	}
	return b.one.ProxyReader(r)
}

// writer wraps w so that writes advance the bar.
func (b *bar) writer(w io.Writer) io.Writer {
	if b == nil {
		return w
	}
	return b.one.ProxyWriter(w)
}

func (b *bar) done() {
	if b == nil {
		return
	}
	b.one.Abort(true)
	b.all.Wait()
}
