package s3

import (
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3/limit"
	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testwait"
)

func TestUploadOverload(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const size = 2 * limit.MaxSmall
		content := strings.Repeat("x", size)
		budget := limit.NewBudget()
		budget.Large = limit.NewGate(limit.GateConfig{Memory: size, Queue: 1, Timeout: time.Minute})
		d := newDoor(t, func(cfg *Config) { cfg.budget = budget })
		d.bucket("overload")
		d.want(d.do("PUT", "/overload/large", content), 200, "")
		part := "/overload/parts?partNumber=1&uploadId=" + d.begun("/overload/parts")

		admitted := d.start("PUT", "/overload/a", size, expectContinue)
		admitted.want(100, "")
		queued := d.start("PUT", part, size, expectContinue)
		testwait.True(t, time.Minute, "the second upload waits", func() bool {
			_, waiting := budget.Large.Usage()
			return waiting == 1
		})
		for _, refused := range []*rawClient{
			d.start("PUT", "/overload/b", size, expectContinue),
			d.start("PUT", "/overload/b", size),
			d.start("PUT", part, size, expectContinue),
			d.start("POST", "/overload", size, expectContinue, "Content-Type: multipart/form-data; boundary=b"),
			d.start("PUT", "/overload/b", 0, "X-Amz-Copy-Source: overload/large"),
		} {
			if res := refused.want(503, "SlowDown"); res.Header.Get("Retry-After") == "" {
				t.Error("SlowDown lacks Retry-After")
			}
		}
		// A client that sends its whole body before it reads also gets the refusal.
		eager := d.start("PUT", "/overload/b", 8*size)
		eager.write(strings.Repeat(content, 8))
		eager.want(503, "SlowDown")

		d.want(d.do("GET", "/overload/large", ""), 200, content)
		d.want(d.do("PUT", "/overload/small", "x"), 200, "")
		d.want(d.do("PUT", "/overload/copy", "", "X-Amz-Copy-Source: overload/small"), 200, "CopyObjectResult")
		d.want(d.do("POST", "/overload?delete", "<Delete>"+strings.Repeat("<Object><Key>copy</Key></Object>", 2)+strings.Repeat(" ", 1<<16)+"</Delete>"), 200, "<Deleted>")
		id := d.begun("/overload/done")
		d.want(d.do("POST", "/overload/done?uploadId="+id, complete(d.part("/overload/done", id, 1, "x"))), 200, "")

		admitted.write(content)
		admitted.want(200, "")
		queued.want(100, "")
		queued.write(content)
		queued.want(200, "")
		testwait.True(t, time.Minute, "all memory is released", func() bool {
			large, _ := budget.Large.Usage()
			small, _ := budget.Small.Usage()
			return large+small == 0
		})
	})
}

// The node must not refuse content as Busy after the gateway has admitted and read it.
func TestNodeHoldsAllAdmittedUploads(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		release, err := startCluster(t, 1).Nodes[0].Peer().Admit(limit.NewBudget().MaxStoring())
		if err != nil {
			t.Fatal(err)
		}
		release()
	})
}

// Every operation gets its response although the gateway takes longer than the stall timeout.
func TestLongOperationsAreAnswered(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		slow := d.another(func(cfg *Config) {
			cfg.Denied = func(rights.Principal) error {
				time.Sleep(limit.StallTimeout + time.Second)
				return nil
			}
		})
		d.bucket("long-calls")
		id := d.begun("/long-calls/parts")
		first := d.part("/long-calls/parts", id, 1, "x")
		form, formType := d.formBody("long-calls", "form", "x")
		for _, c := range []struct {
			method, target, body, header string
			status                       int
		}{
			{"PUT", "/a", "x", "A: b", 200},
			{"GET", "/a", "", "A: b", 200},
			{"PUT", "/b", "", "X-Amz-Copy-Source: long-calls/a", 200},
			{"PUT", "/parts?partNumber=2&uploadId=" + id, "x", "A: b", 200},
			{"PUT", "/parts?partNumber=3&uploadId=" + id, "", "X-Amz-Copy-Source: long-calls/a", 200},
			{"POST", "/parts?uploadId=" + id, complete(first), "A: b", 200},
			{"POST", "", form, formType, 204},
			{"POST", "?delete", "<Delete><Object><Key>b</Key></Object></Delete>", "A: b", 200},
			{"DELETE", "/a", "", "A: b", 204},
		} {
			client := slow.dial()
			client.write(slow.head(c.method, "/long-calls"+c.target, len(c.body), c.header) + c.body)
			client.want(c.status, "")
		}
	})
}

func TestLongCopyKeepsClientWaiting(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var ticks atomic.Int64
		d := newDoor(t)
		slow := d.another(func(cfg *Config) {
			cfg.Now = func() time.Time { return time.Now().Add(time.Duration(ticks.Add(1)) * request.KeepAliveEvery) }
		})
		copyTo := func(target string, headers ...string) answer {
			ticks.Store(0)
			return slow.do("PUT", target, "", append(headers, "X-Amz-Copy-Source: long-copy/a")...)
		}
		d.bucket("long-copy")
		etag := d.want(d.do("PUT", "/long-copy/a", "content"), 200, "").header.Get("ETag")
		const early = "?>\n "
		if got := parsed[s3xml.Copied](d, d.want(copyTo("/long-copy/b"), 200, early)); got.ETag != etag {
			t.Errorf("the ETag is %q, want %q", got.ETag, etag)
		}
		d.want(d.do("GET", "/long-copy/b", ""), 200, "content")
		part := fmt.Sprint("/long-copy/c?partNumber=1&uploadId=", d.begun("/long-copy/c"))
		d.want(d.want(copyTo(part), 200, early), 200, "<CopyPartResult")
		d.want(d.want(copyTo("/long-copy/b", "If-None-Match: *"), 200, early), 200, "<Code>PreconditionFailed</Code>")
	})
}

// A download lasts as long as its client wants, so its unread body must not hold the memory of small writes.
func TestIgnoredBodyReservesNothing(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		budget := limit.NewBudget()
		budget.Small = limit.NewGate(limit.GateConfig{Memory: limit.MaxSmall})
		d := newDoor(t)
		full := d.another(func(cfg *Config) { cfg.budget = budget })
		d.bucket("ignored-body")
		d.want(d.do("PUT", "/ignored-body/a", "content"), 200, "")
		all, err := budget.Small.Admit(t.Context(), limit.MaxSmall, nil)
		if err != nil {
			t.Fatal(err)
		}
		defer all.Release()
		body := strings.Repeat("x", 16<<10)
		d.want(full.do("GET", "/ignored-body/a", body), 200, "content")
		d.want(full.do("DELETE", "/ignored-body/a", body), 204, "")
		d.want(full.do("POST", "/ignored-body?delete", body), 503, "SlowDown")
	})
}

func TestStalledDownloadBlocksNoOtherRequest(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		budget := limit.NewBudget()
		budget.Reads = limit.NewGate(limit.GateConfig{Memory: limit.MaxRequest, Queue: 1, Timeout: time.Minute})
		d := newDoor(t, func(cfg *Config) { cfg.budget = budget })
		d.bucket("clogged")
		content := strings.Repeat("0123456789abc", 1<<20)
		d.store("/clogged/large", content)
		d.want(d.do("PUT", "/clogged/empty", ""), 200, "")
		stalled := d.start("GET", "/clogged/large", 0)
		if _, err := stalled.in.Peek(1); err != nil {
			t.Fatal(err)
		}
		d.want(d.do("GET", "/clogged/empty", ""), 200, "")
		d.want(d.do("GET", "/clogged/large", ""), 200, content)
		d.want(d.do("GET", "/clogged/large", "", "Range: bytes=5-4999999"), 206, content[5:5000000])
		d.want(d.do("GET", "/clogged/missing", ""), 404, "NoSuchKey")
		d.want(d.do("DELETE", "/clogged/empty?tagging", ""), 204, "")
		stalled.want(200, content)
	})
}

func TestIdleConnectionMakesRoom(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		budget := limit.NewBudget()
		budget.Conns = 1
		d := newDoor(t, func(cfg *Config) { cfg.budget = budget })
		silent, began := d.dial(), time.Now()
		d.start("GET", "/no-such-bucket/a", 0).want(404, "")
		if _, err := silent.in.Peek(1); err != io.EOF || time.Since(began) >= headerTimeout {
			t.Errorf("the silent connection ended after %v with %v, want EOF before its timeout", time.Since(began), err)
		}
	})
}
