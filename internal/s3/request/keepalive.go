package request

import (
	"encoding/xml"
	"io"
	"net/http"
	"sync"
	"time"
)

// KeepAliveEvery is the interval at which a long copy sends keep-alive bytes to its client.
const KeepAliveEvery = 10 * time.Second

// KeepAlive runs the work function, which must not use the response. Clients give up on a connection that is silent for
// about a minute. Like Amazon S3, a long copy therefore sends status 200 early, then spaces, and finally the result or
// the error document. The early headers have no version ID, because the store assigns the ID when the copy ends. The
// began argument is when the client started to wait.
func (r *Request) KeepAlive(began time.Time, work func() error) error {
	wait := KeepAliveEvery - r.Now().Sub(began)
	if wait <= 0 {
		r.sendSpace()
		wait = KeepAliveEvery
	}
	done := make(chan struct{})
	var sender sync.WaitGroup
	defer sender.Wait()
	defer close(done)
	sender.Go(func() {
		for ; ; wait = KeepAliveEvery {
			select {
			case <-done:
				return
			case <-time.After(wait):
				r.sendSpace()
			}
		}
	})
	return work()
}

// sendSpace sends one keep-alive byte. The first call also sends the status, the headers and the XML
// declaration. It ignores errors, because a disconnect cancels the request.
func (r *Request) sendSpace() {
	if !r.committed {
		r.committed = true
		r.W.Header().Set("Content-Type", "application/xml")
		r.W.WriteHeader(http.StatusOK)
		_, _ = io.WriteString(r.W, xml.Header)
	}
	_, _ = io.WriteString(r.W, " ")
	_ = r.W.FlushError()
}
