package lab

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"os"
	"strings"
	"testing"
)

// TestConsoleShowsFailover cuts table 1, which recovery prefers. The console's mesh picture must show
// that the table has failed and that recovery has moved to table 0, and later that recovery is back.
func TestConsoleShowsFailover(t *testing.T) {
	t.Parallel()
	l := New(t)
	storage := l.Network()
	a, b, c := l.Host("a", l.lan, storage), l.Host("b", l.lan, storage), l.Host("c", l.lan, storage)
	k := l.ClusterIn([]int{0, 1}, "[mesh]\nreturn = \"1s\"\n[class.recovery]\ntables = [1, 0]\n", a, b, c)
	k.Start()
	get := k.console(l.Host("operator"))
	awaitPicture := func(what, lines string, texts ...string) {
		t.Helper()
		for _, pair := range []string{"a and b", "a and c", "b and c"} {
			texts = append(texts, "<title>"+pair+": "+lines+"</title>")
		}
		l.Eventually(waitTimeout, what, func() error {
			page, err := get("mesh?class=recovery")
			for _, text := range texts {
				if err == nil && !strings.Contains(page, text) {
					err = fmt.Errorf("the page lacks %q:\n%s", text, page)
				}
			}
			return err
		})
	}
	awaitPicture("recovery uses table 1", "table 1 active", `class="line active table-1`)

	cuts := []*Fault{l.CutOn(a, 1), l.CutOn(b, 1), l.CutOn(c, 1)}
	awaitPicture("the failover", "table 0 failover, table 1 failed",
		`class="line failover table-0`, `class="line failed table-1`, "Table 1 failed", "Failover to table 0")

	for _, cut := range cuts {
		cut.Heal()
	}
	awaitPicture("recovery is back on table 1", "table 1 active", "Failover to table 0 ended")
}

// console runs foci console on a host and opens its link. The returned function loads a page.
func (c *Cluster) console(h *Host) (get func(path string) (string, error)) {
	t := c.lab.t
	t.Helper()
	cmd := c.command(h, "console", "--json", "--listen", "127.0.0.1:0")
	cmd.Stderr = os.Stderr
	stdout, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait() // The only error is the signal.
	})
	var ready struct{ URL string }
	if err := json.NewDecoder(stdout).Decode(&ready); err != nil {
		t.Fatalf("foci console printed no link: %v", err)
	}
	jar, _ := cookiejar.New(nil)
	browser := &http.Client{Jar: jar, Timeout: waitTimeout, Transport: &http.Transport{DialContext: h.Dial}}
	load := func(url string) (finalURL, page string, err error) {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
		if err != nil {
			return "", "", err
		}
		resp, err := browser.Do(req)
		if err != nil {
			return "", "", err
		}
		defer resp.Body.Close()
		body, err := io.ReadAll(resp.Body)
		return resp.Request.URL.String(), string(body), err
	}
	base, _, err := load(ready.URL) // The link redirects to the console's first page.
	if err != nil {
		t.Fatal(err)
	}
	return func(path string) (string, error) {
		_, page, err := load(base + path)
		return page, err
	}
}
