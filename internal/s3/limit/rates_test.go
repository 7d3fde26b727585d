package limit

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foci-store/foci/internal/s3proto/s3err"
)

func ruleOf(name string, requests, bytes int64) Rule {
	return Rule{Account{Kind: "user", Name: name}, requests, bytes}
}

func mustAdmit(t *testing.T, r *Rates, rules ...Rule) *Pass {
	t.Helper()
	p, err := r.Admit(t.Context(), rules)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestRequestsAreChargedToAllRulesOrNone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, user, bucket := NewRates(time.Now, nil), ruleOf("user", 10, 0), ruleOf("bucket", 3, 0)
		want := func(want, status int, rules ...Rule) {
			t.Helper()
			admitted := 0
			for range 50 {
				p, err := r.Admit(t.Context(), rules)
				if err == nil {
					admitted++
				} else if !errors.Is(err, s3err.SlowDown) || !errors.Is(err, ErrRateLimited) {
					t.Fatal(err)
				}
				p.Done(status)
			}
			if admitted != want {
				t.Errorf("%d requests were admitted, want %d", admitted, want)
			}
		}
		want(50, http.StatusForbidden, user, bucket)
		want(3, http.StatusOK, user, bucket)
		want(7, http.StatusOK, user)
		time.Sleep(time.Second / 2)
		want(5, http.StatusOK, user)
		time.Sleep(time.Hour)
		want(10, http.StatusOK, user)
	})
}

func TestIdleAllowancesAreDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := NewRates(time.Now, nil)
		running := mustAdmit(t, r, ruleOf("running", 1, 0))
		for i := range 10 * minSweep {
			mustAdmit(t, r, ruleOf(fmt.Sprint(i), 1, 0)).Done(http.StatusOK)
			time.Sleep(10 * time.Millisecond)
		}
		if c := running.charges[0]; len(r.allowances) > minSweep || r.allowances[c.Account] != c.allowance {
			t.Errorf("there are %d allowances, or a running request has lost its allowance", len(r.allowances))
		}
	})
}

// TestPacedUploadOutlastsTheStallTimeout also checks that the upload leaves the gate's memory to other requests.
func TestPacedUploadOutlastsTheStallTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const perSecond, seconds = 64 << 10, 200
		r, budget, began := NewRates(time.Now, nil), NewBudget(), time.Now()
		c := serve(t, perSecond*seconds, "", func(_ *Writer, req *http.Request, body *Body) error {
			body.Pass, _ = r.Admit(req.Context(), []Rule{ruleOf("a", 0, perSecond)})
			defer body.Pass.Done(http.StatusOK)
			ticket, err := budget.Upload(req.Context(), req.ContentLength, body)
			if err != nil {
				return err
			}
			defer ticket.Release()
			if reserved, _ := budget.Large.Usage(); reserved != 0 {
				t.Errorf("a paced upload holds %d bytes of the gate", reserved)
			}
			_, err = io.Copy(io.Discard, body)
			return err
		})
		if _, err := c.Write(make([]byte, perSecond*seconds)); err != nil {
			t.Fatal(err)
		}
		res, err := http.ReadResponse(c.in, nil)
		if err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()
		if took := time.Since(began).Round(time.Second); res.StatusCode != http.StatusOK || took != (seconds-1)*time.Second {
			t.Errorf("the upload got %s after %v", res.Status, took)
		}
		if reserved, _ := budget.Large.Usage(); reserved != 0 {
			t.Errorf("the gate holds %d bytes at the end", reserved)
		}
	})
}

func TestConcurrentDownloadsShareTheRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size, clients, each = 1 << 20, 40, 3 // There are more clients than the pool has room for.
		r, began, content := NewRates(time.Now, nil), time.Now(), make([]byte, size)
		var all sync.WaitGroup
		for range clients {
			all.Go(func() {
				for range each {
					p, _ := r.Admit(t.Context(), []Rule{ruleOf("a", 0, 4*size)})
					waited := p.Await()
					w, err := p.Writer(io.Discard, size, nil)
					if err == nil {
						_, err = w.Write(content)
					}
					if err := errors.Join(waited, err); err != nil {
						t.Error(err)
					}
					p.Done(http.StatusOK)
				}
			})
		}
		all.Wait()
		if err := mustAdmit(t, r, ruleOf("a", 0, 4*size)).Await(); err != nil {
			t.Error(err)
		}
		if took := time.Since(began).Round(time.Second); took != clients*each/4*time.Second-burst || r.paced != 0 {
			t.Errorf("the downloads took %v, and left %d bytes in the pool", took, r.paced)
		}
	})
}

func TestOneAccountCannotFillThePool(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var refusals []string
		r := NewRates(time.Now, func(kind, unit string) { refusals = append(refusals, kind+" "+unit) })
		begin := func(name string, size int64) (*Pass, error) {
			p := mustAdmit(t, r, ruleOf(name, 0, 1<<20))
			_, err := p.Reader(bytes.NewReader(nil), size, nil)
			return p, err
		}
		var passes []*Pass
		for i := range pacedMemory()/2/MaxRequest + 1 {
			p, err := begin("greedy", 40<<40)
			if refused := errors.Is(err, ErrRateLimited); refused != (i == pacedMemory()/2/MaxRequest) {
				t.Errorf("transfer %d: %v", i, err)
			}
			passes = append(passes, p)
		}
		if _, err := begin("other", -1); err != nil || fmt.Sprint(refusals) != "[user bytes]" {
			t.Errorf("another account got %v, and the refusals are %q", err, refusals)
		}
		for _, p := range passes {
			p.Done(http.StatusOK)
		}
		if debt := passes[0].charges[0].bytes.Debt(time.Now()); debt != 0 {
			t.Errorf("transfers that moved nothing have left a debt of %v", debt)
		}
	})
}
