package bench

import (
	"bytes"
	"context"
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

// Part size and concurrency of the multipart upload in [S3Large].
const (
	partSize    = 64 << 20
	partsAtOnce = 4
)

// LargeReport holds the results of [S3Large].
type LargeReport struct {
	Size int64             `json:"size"`
	Rows []LargeComparison `json:"rows"`
}

// LargeComparison compares one operation through the Go client and S3. Rates are in bytes per second.
type LargeComparison struct {
	Op       string  `json:"op"`
	Client   float64 `json:"client_bytes_per_second"`
	S3       float64 `json:"s3_bytes_per_second"`
	Ratio    float64 `json:"ratio"`
	Resident uint64  `json:"node_resident_bytes"` // largest resident memory of any node after the S3 operation
}

// S3Large puts and gets one large object through the Go client and another through S3, which uses a
// multipart upload. It then removes both objects.
func S3Large(ctx context.Context, s *client.Session, size int64, o *S3Options) (*LargeReport, error) {
	t := newTarget(s, partSize)
	d := o.dial()
	defer d.web.CloseIdleConnections()
	m := meter{client: s.Client()}
	r := &LargeReport{Size: size}
	rates := map[string]float64{}
	for i, step := range []struct {
		op string
		do func() error
	}{
		{"put", func() error {
			_, err := s.Put(ctx, t.name(0), io.LimitReader(&repeatingReader{block: t.bytes}, size), size, client.PutOptions{})
			return err
		}},
		{"put", func() error { return d.upload(ctx, t.name(1), t.bytes, size) }},
		{"get", func() error { return (&target{s: s, prefix: t.prefix, size: size}).get(ctx, 0) }},
		{"get", func() error { return (&s3Caller{&target{prefix: t.prefix, size: size}, d}).get(ctx, 1) }},
	} {
		if _, err := m.awaitIdle(ctx); err != nil {
			return nil, err
		}
		if o.Progress != nil {
			o.Progress(step.op + " through " + []string{"the Go client", "S3"}[i%2])
		}
		began := time.Now()
		if err := step.do(); err != nil {
			return nil, err
		}
		rate := float64(size) / time.Since(began).Seconds()
		if i%2 == 0 {
			rates[step.op] = rate
			continue
		}
		all, err := m.reports(ctx)
		if err != nil {
			return nil, err
		}
		r.Rows = append(r.Rows, LargeComparison{step.op, rates[step.op], rate, rate / rates[step.op], all.resident()})
	}
	return r, t.remove(ctx, 2)
}

// repeatingReader is a reader that repeats a block forever. Repetition does not affect the results,
// because Foci does not deduplicate.
type repeatingReader struct {
	block []byte
	at    int
}

func (e *repeatingReader) Read(p []byte) (int, error) {
	n := copy(p, e.block[e.at:])
	e.at = (e.at + n) % len(e.block)
	return n, nil
}

// upload writes an object with a multipart upload in which all parts have the same content.
func (d *s3Client) upload(ctx context.Context, n foci.Name, part []byte, size int64) error {
	path := n.String()
	var begun struct {
		ID string `xml:"UploadId"`
	}
	res, err := d.send(ctx, http.MethodPost, path+"?uploads=", nil)
	if err != nil {
		return err
	}
	err = xml.NewDecoder(res.Body).Decode(&begun)
	_ = res.Body.Close() // the body has been decoded
	if err != nil {
		return err
	}
	tags := make([]string, (size+partSize-1)/partSize)
	eg, all := errgroup.WithContext(ctx)
	eg.SetLimit(partsAtOnce)
	for i := range tags {
		eg.Go(func() error {
			content := part[:min(partSize, size-int64(i)*partSize)]
			res, err := d.send(all, http.MethodPut, fmt.Sprintf("%s?partNumber=%d&uploadId=%s", path, i+1, begun.ID), bytes.NewReader(content))
			if err != nil {
				return err
			}
			tags[i] = res.Header.Get("ETag")
			return res.Body.Close()
		})
	}
	if err := eg.Wait(); err != nil {
		return err
	}
	var list strings.Builder
	for i, tag := range tags {
		fmt.Fprintf(&list, "<Part><PartNumber>%d</PartNumber><ETag>%s</ETag></Part>", i+1, tag)
	}
	res, err = d.send(ctx, http.MethodPost, path+"?uploadId="+begun.ID, strings.NewReader("<CompleteMultipartUpload>"+list.String()+"</CompleteMultipartUpload>"))
	if err != nil {
		return err
	}
	return res.Body.Close()
}
