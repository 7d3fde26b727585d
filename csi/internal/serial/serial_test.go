package serial

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foci-store/foci"
)

func TestOperationOutlastsItsRequestAndExcludesOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r Runner
		began, succeed := time.Now(), func(context.Context) error { return nil }
		short, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		err := r.Do(short, "a", func(ctx context.Context) error {
			if time.Sleep(time.Hour); ctx.Err() != nil {
				t.Error("the operation was canceled with its request")
			}
			return nil
		})
		if foci.KindOf(err) != foci.Busy {
			t.Errorf("the request ends with %v, want Busy", err)
		}
		if err := r.Do(t.Context(), "b", succeed); err != nil || time.Since(began) != time.Second {
			t.Errorf("another key has waited for %v (%v)", time.Since(began), err)
		}
		if err := r.Do(t.Context(), "a", succeed); err != nil || time.Since(began) != time.Hour {
			t.Errorf("the same key has waited for %v (%v)", time.Since(began), err)
		}
		if err := r.Do(t.Context(), "a", func(context.Context) error { panic("bug") }); err == nil || r.Do(t.Context(), "a", succeed) != nil {
			t.Errorf("a panic gives %v, or keeps the key", err)
		}
	})
}
