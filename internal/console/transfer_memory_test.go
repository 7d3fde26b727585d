package console

import (
	"net/http/httptest"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/s3/limit"
	"github.com/foci-store/foci/internal/s3/request"
)

func TestOnlyLargeTransfersNeedMemory(t *testing.T) {
	m := &Meter{large: limit.NewGate(limit.GateConfig{Memory: limit.MaxRequest})}
	begin := func(size int64) error {
		one := &transfer{meter: m, req: request.Request{Sent: httptest.NewRequest("GET", "/", nil)}}
		_, err := one.pace(nil, size)
		return err
	}
	first, second, small := begin(-1), begin(1<<30), begin(limit.MaxSmall)
	if first != nil || foci.KindOf(second) != foci.Busy || small != nil {
		t.Errorf("got %v, %v and %v, want only the second transfer to fail with Busy", first, second, small)
	}
}
