package command

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

func TestStallsAreExplainedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		defer cancel()
		began := time.Now()
		minute := func() int { return int(time.Since(began) / time.Minute) }
		// The command advances only in the first minute, and no node is down in the third minute.
		progress := func() int64 { return int64(min(time.Since(began), time.Minute)) }
		down := func() []string { return [][]string{{"n1"}, {"n3"}, nil, {"n3"}, {"n2", "n3"}, nil}[minute()] }
		var got []string
		watchStalls(ctx, progress, down, func(nodes []string) { got = append(got, fmt.Sprint(minute(), nodes)) })
		if want := "[1 [n3] 3 [n3] 4 [n2 n3]]"; fmt.Sprint(got) != want {
			t.Errorf("got the reports %v, want %s", got, want)
		}
	})
}
