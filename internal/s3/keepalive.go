package s3

import (
	"encoding/xml"
	"io"
	"net/http"
	"time"

	"github.com/foci-store/foci/internal/s3/s3err"
)

// keepAliveEvery is the interval at which a long copy sends keep-alive bytes to its client.
const keepAliveEvery = 10 * time.Second

// errOvertaken fails a copy if the version ID that was already sent in the response headers is not the
// ID that the new object would get. The AWS SDKs retry SlowDown.
var errOvertaken = s3err.SlowDown.With("The object was written or the versioning of its bucket was changed during the copy. Nothing was copied. Send the request again.")

// keepAliveReader is the source of a copy. Clients give up on a connection that is silent for
// about a minute. Like Amazon S3, a long copy therefore sends status 200 early, then spaces, and
// finally the result or the error document.
type keepAliveReader struct {
	io.Reader
	c         *call
	last      time.Time
	versioned bool // versioned reports whether the headers must carry a new version ID.
}

// keepAlive wraps the source of a copy. The result must be read by the goroutine of the handler.
func (c *call) keepAlive(source io.Reader, versioned bool) io.Reader {
	return &keepAliveReader{source, c, c.cfg.Now(), versioned}
}

// Read implements io.Reader.
func (k *keepAliveReader) Read(p []byte) (int, error) {
	c := k.c
	if now := c.cfg.Now(); now.Sub(k.last) >= keepAliveEvery {
		k.last = now
		if !c.committed {
			if err := k.begin(); err != nil {
				return 0, err
			}
		}
		_, _ = io.WriteString(c.w, " ")
		_ = c.w.FlushError()
	}
	return k.Reader.Read(p)
}

// begin sends the status, the headers and the XML declaration.
func (k *keepAliveReader) begin() error {
	c := k.c
	if k.versioned {
		v, err := c.versions().Propose(c.r.Context(), c.name())
		if err != nil {
			return err
		}
		c.announced = v
		c.w.Header().Set("X-Amz-Version-Id", v.String())
	}
	c.committed = true
	c.w.Header().Set("Content-Type", "application/xml")
	c.w.WriteHeader(http.StatusOK)
	_, _ = io.WriteString(c.w, xml.Header) // A disconnect cancels the request.
	return nil
}
