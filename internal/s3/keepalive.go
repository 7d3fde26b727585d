package s3

import (
	"encoding/xml"
	"io"
	"net/http"
	"time"
)

// keepAliveEvery is how often a long copy shows its client that it makes progress.
const keepAliveEvery = 10 * time.Second

// keepAliveReader is the source of a copy. Clients give up on a connection that is silent for
// about a minute. Like Amazon S3, a long copy therefore sends status 200 early, then spaces, and
// finally the result or the error document.
type keepAliveReader struct {
	io.Reader
	c    *call
	last time.Time
}

// keepAlive wraps the source of a copy. The result must be read by the goroutine of the handler.
func (c *call) keepAlive(source io.Reader) io.Reader {
	return &keepAliveReader{source, c, c.cfg.Now()}
}

// Read implements io.Reader.
func (k *keepAliveReader) Read(p []byte) (int, error) {
	c := k.c
	if now := c.cfg.Now(); now.Sub(k.last) >= keepAliveEvery {
		k.last = now
		if !c.committed {
			c.committed = true
			c.w.Header().Set("Content-Type", "application/xml")
			c.w.WriteHeader(http.StatusOK)
			_, _ = io.WriteString(c.w, xml.Header) // A disconnect cancels the request.
		}
		_, _ = io.WriteString(c.w, " ")
		_ = c.w.FlushError()
	}
	return k.Reader.Read(p)
}
