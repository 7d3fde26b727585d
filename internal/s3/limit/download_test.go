package limit

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"net/http/httptest"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/foci-store/foci/internal/s3proto/s3err"
)

func newResponse() *Writer {
	w, r := httptest.NewRecorder(), httptest.NewRequest("GET", "/", nil)
	return NewWriter(w, r, NewBody(w, r, StallTimeout))
}

// recordedRanges notes the length of each range.
type recordedRanges struct {
	data    []byte
	lengths []int64
}

func (r *recordedRanges) ReadRange(at, length int64) (io.ReadCloser, error) {
	r.lengths = append(r.lengths, length)
	return io.NopCloser(bytes.NewReader(r.data[at:][:length])), nil
}

func TestStepsGrowWithFreeMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, content := NewBudget(), &recordedRanges{data: make([]byte, 4*mib)}
		_, _ = rand.NewChaCha8([32]byte{}).Read(content.data)
		reads, steps := b.Reads.tryAdmit(1<<40, nil), b.steps.tryAdmit(1<<40, nil)
		r, err := b.InSteps(newResponse(), content, 7, 3*mib)
		if err != nil {
			t.Fatal(err)
		}
		var got bytes.Buffer
		steps.Release()
		_, first := io.CopyN(&got, r, minCharge+1)
		wantUsage(t, b.steps, MaxSmall, 0)
		reads.Release()
		_, rest := io.Copy(&got, r)
		if err := errors.Join(first, rest, r.Close()); err != nil || !bytes.Equal(got.Bytes(), content.data[7:][:3*mib]) {
			t.Errorf("the %d bytes differ from the range: %v", got.Len(), err)
		}
		if want := []int64{minCharge, MaxSmall, 2*mib - minCharge}; !slices.Equal(content.lengths, want) {
			t.Errorf("the steps have %v bytes, want %v", content.lengths, want)
		}
		wantUsage(t, b.Reads, 0, 0)
		wantUsage(t, b.steps, 0, 0)
	})
}

func TestDownloadsWaitForABusyCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := NewBudget()
		b.Reads.tryAdmit(1<<40, newResponse())
		if _, err := b.Download(t.Context(), newResponse()); !errors.Is(err, s3err.SlowDown) {
			t.Errorf("got %v, want SlowDown", err)
		}
	})
}
