package openid

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestAnOldOutageDoesNotKeepWithdrawnKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCache("")
		refresh := func(result error) *published {
			return c.refresh(t.Context(), time.Now(), true, func(published) published {
				<-time.After(refreshWait / 2)
				return published{err: result}
			})
		}
		failed := refresh(errors.New("down"))
		if began := time.Now(); refresh(failed.err) != failed || time.Since(began) > 0 {
			t.Error("a request waits for a provider that is down")
		}
		<-time.After(outageMemory)
		if refresh(nil).err != nil {
			t.Error("a request uses the old keys although the provider has recovered")
		}
	})
}
