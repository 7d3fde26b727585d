package main

import (
	"errors"
	"io"
	"log"
	"net/http"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

// bucket is the bucket that stores all films.
const bucket = "films"

// viewers is the HTTP handler for GET and HEAD requests to /film/clip, including range requests.
type viewers struct{ session *client.Session }

func (v *viewers) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		http.Error(w, "only GET and HEAD are allowed", http.StatusMethodNotAllowed)
		return
	}
	name := foci.Name{Bucket: bucket, Key: strings.TrimPrefix(r.URL.Path, "/")}
	o, err := v.session.Open(r.Context(), name, client.OpenOptions{})
	switch {
	case errors.Is(err, foci.NotFound), errors.Is(err, foci.Invalid):
		http.NotFound(w, r)
		return
	case err != nil:
		log.Print(err)
		http.Error(w, "the object store is unavailable", http.StatusBadGateway)
		return
	}
	defer o.Close()
	// The version changes with the content, so it works as an ETag for cache validation.
	w.Header().Set("ETag", `"`+o.Info().Version.String()+`"`)
	c := &clip{object: o}
	defer c.Close()
	http.ServeContent(w, r, name.Key, time.Time{}, c)
}

// clip adapts an object for [http.ServeContent], which seeks and then reads sequentially. clip
// requests step bytes at a time, so that a player that skips through a film does not fetch whole
// clips.
type clip struct {
	object *client.Object
	at     int64
	from   io.ReadCloser // from reads at the current position. It is nil until the first Read after a Seek.
}

const step = 1 << 20

// Seek implements [io.Seeker].
func (c *clip) Seek(offset int64, whence int) (int64, error) {
	switch whence {
	case io.SeekCurrent:
		offset += c.at
	case io.SeekEnd:
		offset += c.object.Info().Size
	}
	if offset < 0 {
		return 0, errors.New("the offset is negative")
	}
	_ = c.Close() // Close the reader of the old position.
	c.at = offset
	return offset, nil
}

// Read implements [io.Reader].
func (c *clip) Read(p []byte) (int, error) {
	if c.from == nil {
		c.from = c.object.Range(c.at, step)
	}
	n, err := c.from.Read(p)
	c.at += int64(n)
	if errors.Is(err, io.EOF) && c.at < c.object.Info().Size {
		err = c.Close() // The next Read opens the next range.
	}
	return n, err
}

// Close closes the reader of the current range.
func (c *clip) Close() error {
	from := c.from
	if c.from = nil; from == nil {
		return nil
	}
	return from.Close()
}
