package explorer

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"regexp"
	"strings"
)

// browser is a client of a machine's console.
type browser struct {
	http.Client
	origin string
	prefix string // prefix is the path below which the console serves the session.
	path   string // path is the path of the last response, after all redirects.
}

func (m *machine) newBrowser() *browser {
	// The console has signed its own certificate.
	transport := &http.Transport{DialContext: m.site.clients.Dial, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
	jar, _ := cookiejar.New(nil)
	return &browser{Client: http.Client{Transport: transport, Jar: jar, Timeout: commandLimit}, origin: "https://" + m.ip + ":9001"}
}

// logIn returns a browser with the session of an administrator.
func (m *machine) logIn(ctx context.Context) (*browser, error) {
	b := m.newBrowser()
	if _, err := b.load(ctx, http.MethodPost, "/login", url.Values{"access_key": {adminUser}, "secret_key": {secretKey}}); err != nil {
		b.CloseIdleConnections()
		return nil, err
	}
	b.prefix = strings.TrimSuffix(b.path, "/")
	return b, nil
}

func (b *browser) load(ctx context.Context, method, path string, form url.Values) (string, error) {
	request, err := http.NewRequestWithContext(ctx, method, b.origin+b.prefix+path, strings.NewReader(form.Encode()))
	must(err)
	request.Header = http.Header{"Origin": {b.origin}, "Content-Type": {"application/x-www-form-urlencoded"}}
	return b.send(request)
}

// send returns the body of a successful response.
func (b *browser) send(request *http.Request) (string, error) {
	response, err := b.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	b.path = response.Request.URL.Path
	body, err := io.ReadAll(response.Body)
	if response.StatusCode/100 != 2 {
		return "", fmt.Errorf("%s %s: %s: %.1000s", request.Method, request.URL, response.Status, textOf(string(body)))
	}
	return string(body), err
}

var markup = regexp.MustCompile(`<[^>]*>`)

// textOf returns the words of a page.
func textOf(page string) string {
	return strings.Join(strings.Fields(markup.ReplaceAllString(page, " ")), " ")
}
