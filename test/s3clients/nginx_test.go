package s3clients

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/s3proto/sigv4"
	"github.com/foci-store/foci/internal/testing/testports"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// nginxMain surrounds the documented server block. It keeps all files in nginx's prefix directory.
const nginxMain = `daemon off; master_process off; pid nginx.pid; events {}
http {
access_log off; client_body_temp_path tmp; proxy_temp_path tmp; fastcgi_temp_path tmp; uwsgi_temp_path tmp; scgi_temp_path tmp;
%s}
`

// startNginx runs the documented configuration in front of the gateway. It returns nginx's address
// and a transport that trusts nginx's certificate.
func startNginx(t *testing.T) (string, *http.Transport) {
	dir := t.TempDir()
	program(t, dir, "nginx", "-v")
	port, release, err := testports.Find(1)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(release)
	addr := fmt.Sprintf("127.0.0.1:%d", port)

	lender := httptest.NewTLSServer(nil) // It provides a certificate for 127.0.0.1.
	lender.Close()
	key, keyErr := x509.MarshalPKCS8PrivateKey(lender.TLS.Certificates[0].PrivateKey)
	page, pageErr := os.ReadFile("../../docs/manual/cluster.md")
	_, block, _ := strings.Cut(string(page), "```nginx\n")
	block, _, _ = strings.Cut(block, "```")
	if !strings.Contains(block, "listen 443 ") || !strings.Contains(block, "http://127.0.0.1:9000") {
		t.Fatalf("the page has no server block with the expected addresses: %v", pageErr)
	}
	block = strings.NewReplacer("listen 443", "listen "+addr, "/etc/nginx", dir, "127.0.0.1:9000", endpoint).Replace(block)
	write := func(name string, data []byte) error { return os.WriteFile(filepath.Join(dir, name), data, 0o600) }
	if err := errors.Join(keyErr, write("nginx.conf", fmt.Appendf(nil, nginxMain, block)),
		write("s3.pem", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: lender.Certificate().Raw})),
		write("s3.key", pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}))); err != nil {
		t.Fatal(err)
	}
	nginx := exec.CommandContext(t.Context(), "nginx", "-p", dir, "-c", "nginx.conf", "-e", "stderr")
	nginx.Stderr = os.Stderr
	if err := nginx.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = nginx.Wait() }) // The end of the test kills nginx.
	testwait.True(t, patience, "nginx listens", func() bool {
		conn, err := net.Dial("tcp", addr)
		return err == nil && conn.Close() == nil
	})
	return addr, lender.Client().Transport.(*http.Transport)
}

// clientAt returns a function that sends signed requests from a loopback address and checks their
// status. Headers are pairs of name and value.
func clientAt(t *testing.T, ip string, base *http.Transport) func(status int, method, url string, body []byte, headers ...string) ([]byte, http.Header) {
	transport := base.Clone()
	transport.DialContext = (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(ip)}}).DialContext
	t.Cleanup(transport.CloseIdleConnections)
	return func(status int, method, url string, body []byte, headers ...string) ([]byte, http.Header) {
		t.Helper()
		r, err := http.NewRequestWithContext(t.Context(), method, url, bytes.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		for i := 0; i < len(headers); i += 2 {
			r.Header.Set(headers[i], headers[i+1])
		}
		sigv4.Sign(r, pair.AccessKey, pair.SecretKey, "", time.Now())
		res, err := transport.RoundTrip(r)
		if err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()
		got, err := io.ReadAll(res.Body)
		if err != nil || res.StatusCode != status {
			t.Fatalf("%s %s from %s: %s %.500q, %v; want %d", method, url, ip, res.Status, got, err, status)
		}
		return got, res.Header
	}
}

func TestNginx(t *testing.T) {
	t.Parallel()
	if runtime.GOOS != "linux" {
		t.Skip("the test needs several loopback addresses")
	}
	addr, transport := startNginx(t)
	allowed, other := clientAt(t, "127.0.0.2", transport), clientAt(t, "127.0.0.3", transport)
	bucket := "https://" + addr + "/behind-nginx"
	allowed(200, "PUT", bucket, nil)
	const deny = `{"Effect":"Deny","Principal":"*","Action":"s3:*","Resource":"arn:aws:s3:::behind-nginx/*","Condition":%s}`
	allowed(204, "PUT", bucket+"?policy", fmt.Appendf(nil, `{"Statement":[`+deny+","+deny+"]}",
		`{"Bool":{"aws:SecureTransport":"false"}}`, `{"NotIpAddress":{"aws:SourceIp":"127.0.0.2"}}`))

	const key = "/a//b%20%2B%25%C3%A4"
	content, metadata := random(9<<20), strings.Repeat("m", 1900)
	allowed(200, "PUT", bucket+key, content, "X-Amz-Meta-A_b.c", metadata, "Expect", "100-continue")
	got, header := allowed(200, "GET", bucket+key, nil)
	same(t, "the object", got, content, nil)
	same(t, "the metadata", []byte(header.Get("X-Amz-Meta-A_b.c")), []byte(metadata), nil)

	other(403, "GET", bucket+key, nil)
	other(403, "GET", bucket+key, nil, "X-Forwarded-For", "127.0.0.2")
	allowed(403, "GET", "http://"+endpoint+"/behind-nginx"+key, nil, "X-Forwarded-Proto", "https")

	allowed(204, "DELETE", bucket+key, nil)
	allowed(204, "DELETE", bucket, nil)
}
