package command

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/term"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/display"
)

// All human-readable output goes through this file. Keys, names and error texts come from other
// machines, and may contain control characters, escape sequences or text-direction overrides that a
// terminal would act on. Such characters are escaped, for example as \x1b. Object content is not
// text and is written unchanged.

// Message writes a message to standard error, prefixed with "foci: ". Continuation lines, such as
// the result of each replica, are indented.
func (a *App) Message(format string, args ...any) {
	WriteMessage(a.Stderr, "%s", a.WithNodeNames(fmt.Sprintf(format, args...)))
}

// WriteMessage formats a message like [App.Message], but writes it to w and does not add node names.
func WriteMessage(w io.Writer, format string, args ...any) {
	lines := strings.Split(fmt.Sprintf(format, args...), "\n")
	for i := range lines {
		lines[i] = EscapeText(lines[i])
	}
	fmt.Fprintf(w, "foci: %s\n", strings.Join(lines, "\n  "))
}

// ChildLine relays a line of output from a node of a local cluster. It uses a single write, because
// several nodes share standard error.
func (a *App) ChildLine(node, line string) {
	fmt.Fprintf(a.Stderr, "%s: %s\n", node, EscapeText(line))
}

// Line writes one line of a command's output.
func (a *App) Line(format string, args ...any) error {
	_, err := fmt.Fprintln(a.Stdout, EscapeText(fmt.Sprintf(format, args...)))
	return err
}

// Table writes rows under a header, in columns that fit the terminal. A ~ before a column name
// marks the column as optional. Table writes nothing with --json.
func (a *App) Table(header string, rows [][]string) error {
	if a.JSON {
		return nil
	}
	names := strings.Fields(header)
	optional := make([]bool, len(names))
	for i := range names {
		names[i], optional[i] = strings.CutPrefix(names[i], optionalPrefix)
	}
	return a.Columns(append([][]string{names}, rows...), optional...)
}

// Columns writes rows in columns.
func (a *App) Columns(rows [][]string, optional ...bool) error {
	safe := make([][]string, len(rows))
	for i, r := range rows {
		for _, cell := range r {
			safe[i] = append(safe[i], EscapeText(cell))
		}
	}
	fitted, omitted := fit(safe, optional, a.Width())
	_, err := io.WriteString(a.Stdout, lines(fitted))
	if text := strings.Join(omitted, ", "); text != "" && text != a.omittedColumns { // With --watch, print the note only once.
		a.omittedColumns = text
		a.Message("columns omitted to fit the terminal: %s", text)
	}
	return err
}

// WriteJSON writes v as one line of JSON. It escapes unprintable characters, for example as \u009b,
// which does not change the decoded value.
func WriteJSON(w io.Writer, v any) error {
	text, err := json.Marshal(v)
	if err != nil {
		return err
	}
	_, err = w.Write(append(display.Escape(text, jsonEscape), '\n'))
	return err
}

// Printable returns a key for display. It quotes the key if the key contains unprintable
// characters, such as a newline, or starts with a quote. JSON output uses keys unchanged.
func Printable(key string) string {
	if !utf8.ValidString(key) || strings.ContainsFunc(key, Unprintable) || strings.HasPrefix(key, `"`) {
		return strconv.Quote(key)
	}
	return key
}

// EscapeText returns text with unprintable characters, and bytes that are not UTF-8, escaped
// as \n, \x1b and \u202e.
func EscapeText(s string) string {
	return display.Text(s)
}

// Unprintable reports whether r is anything other than a letter, mark, number, punctuation
// character, symbol or ASCII space.
func Unprintable(r rune) bool { return !unicode.IsPrint(r) }

// jsonEscape appends the JSON escape of r. It need not handle invalid UTF-8, which encoding/json
// never produces.
func jsonEscape(dst []byte, r rune, _ []byte) []byte {
	if r > 0xffff {
		r -= 0x10000
		return fmt.Appendf(dst, `\u%04x\u%04x`, 0xd800+r>>10, 0xdc00+r&0x3ff)
	}
	return fmt.Appendf(dst, `\u%04x`, r)
}

// OnTerminal reports whether standard error is a terminal and --json is off.
func (a *App) OnTerminal() bool {
	f, ok := a.Stderr.(*os.File)
	return ok && !a.JSON && term.IsTerminal(int(f.Fd()))
}

// Interactive reports whether the command is interactive and can prompt for confirmation.
func (a *App) Interactive() bool {
	f, ok := a.Stdin.(*os.File)
	return ok && a.OnTerminal() && term.IsTerminal(int(f.Fd()))
}

// Section is one of several tables in a command's output.
type Section struct {
	Header string
	Rows   [][]string
}

// Tables prints the sections that have rows, separated by empty lines.
func (a *App) Tables(all ...Section) error {
	if a.JSON {
		return nil
	}
	for i, s := range all {
		if len(s.Rows) == 0 {
			continue
		}
		if i > 0 {
			if err := a.Line(""); err != nil {
				return err
			}
		}
		if err := a.Table(s.Header, s.Rows); err != nil {
			return err
		}
	}
	return nil
}

// Confirm prompts on the terminal, and returns an error unless the user answers yes.
func (a *App) Confirm(ctx context.Context, warning string) error {
	if text := a.Ask(ctx, warning+". Continue? [y/N]"); text == "y" || text == "yes" {
		return nil
	}
	return foci.Errorf(foci.Canceled, "nothing was changed")
}

// Consent makes sure that the user accepts an effect. If yes is set, Consent only prints the effect. Otherwise it asks on
// the terminal, and without a terminal it fails with a usage error.
func (a *App) Consent(ctx context.Context, yes bool, effect string) error {
	switch {
	case yes:
		a.Message("%s", effect)
		return nil
	case !a.Interactive():
		return Usagef("%s; pass --yes to confirm", effect)
	}
	return a.Confirm(ctx, effect)
}

// Ask prompts on the terminal, and returns the answer in lowercase. The answer is empty if ctx ends first.
func (a *App) Ask(ctx context.Context, question string) string {
	a.Message("%s", question)
	answer := make(chan string, 1)
	go func() {
		text, _ := bufio.NewReader(a.Stdin).ReadString('\n')
		answer <- strings.ToLower(strings.TrimSpace(text))
	}()
	select {
	case text := <-answer:
		return text
	case <-ctx.Done():
		return ""
	}
}

// Print writes v as one line of JSON if --json was given. Otherwise it calls text, which prints
// the human-readable form.
func (a *App) Print(v any, text func() error) error {
	if a.JSON {
		return WriteJSON(a.Stdout, v)
	}
	return text()
}

// PrintItem writes one item of a listing if --json was given, and reports whether that is so. An error fails the
// command when it ends.
func (a *App) PrintItem(v any) bool {
	if a.JSON && a.listErr == nil {
		a.listErr = WriteJSON(a.Stdout, v)
	}
	return a.JSON
}

// List is like [App.PrintItem], and without --json appends the item's row to the rows.
func (a *App) List(rows [][]string, v any, row []string) [][]string {
	if a.PrintItem(v) {
		return nil
	}
	return append(rows, row)
}

// Listing is like [App.Table], but prints a message instead of a table without rows.
func (a *App) Listing(header string, rows [][]string, ifEmpty string) error {
	if len(rows) == 0 && !a.JSON {
		a.Message("%s", ifEmpty)
		return nil
	}
	return a.Table(header, rows)
}

// prompt writes the program's own text to standard error, without a prefix or a line end.
func (a *App) prompt(text string) { fmt.Fprint(a.Stderr, text) }
