package s3

import (
	"encoding/xml"
	"io"
	"net/http"
	"sync"
	"time"
)

// keepAliveEvery is the interval at which a long copy sends keep-alive bytes to its client.
const keepAliveEvery = 10 * time.Second

// keepAlive runs work, which must not use the response. Clients give up on a connection that is
// silent for about a minute. Like Amazon S3, a long copy therefore sends status 200 early, then
// spaces, and finally the result or the error document. The early headers have no version ID, because
// the store assigns the ID when the copy ends. began is when the client started to wait.
func (c *call) keepAlive(began time.Time, work func() error) error {
	wait := keepAliveEvery - c.cfg.Now().Sub(began)
	if wait <= 0 {
		c.sendSpace()
		wait = keepAliveEvery
	}
	done := make(chan struct{})
	var sender sync.WaitGroup
	defer sender.Wait()
	defer close(done)
	sender.Go(func() {
		for ; ; wait = keepAliveEvery {
			select {
			case <-done:
				return
			case <-time.After(wait):
				c.sendSpace()
			}
		}
	})
	return work()
}

// sendSpace sends one keep-alive byte. The first call also sends the status, the headers and the XML
// declaration. It ignores errors, because a disconnect cancels the request.
func (c *call) sendSpace() {
	if !c.committed {
		c.committed = true
		c.w.Header().Set("Content-Type", "application/xml")
		c.w.WriteHeader(http.StatusOK)
		_, _ = io.WriteString(c.w, xml.Header)
	}
	_, _ = io.WriteString(c.w, " ")
	_ = c.w.FlushError()
}
