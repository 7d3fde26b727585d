package cli_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
	"github.com/foci-store/foci/internal/testing/testwait"
)

func TestWatchPrefixResumes(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		clitest.StartServers(t, 1)
		dir := t.TempDir()
		cursor, content := filepath.Join(dir, "cursor"), filepath.Join(dir, "content")
		clitest.WriteFile(t, content, []byte("abc"))
		watch := []string{"watch", "-r", "docs/a/", "--cursor", cursor, "--changes", "1"}
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			clitest.WantOutput(t, true, `^\S+ \S+  put +"docs/a/\\x1b"\n$`, watch...)
		}()
		testwait.Until(t, time.Minute, "the feed has started", func() error {
			_, err := os.Stat(cursor)
			return err
		})
		clitest.MustRun(t, "put", "docs/b", content)
		clitest.MustRun(t, "put", "docs/a/\x1b", content)
		<-ended

		clitest.MustRun(t, "rm", "docs/a/\x1b")
		clitest.WriteFile(t, cursor, []byte("\ufeff\r\n"+string(clitest.ReadFile(t, cursor))+"\r\n"))
		clitest.WantOutput(t, true, `"change": *"remove"`, append(watch, "--json")...)
		clitest.WantOutput(t, false, "belongs to another", "watch", "-r", "docs/b", "--cursor", cursor)
		clitest.WantOutput(t, false, "--cursor needs -r", "watch", "docs/b", "--cursor", cursor)
	})
}

// TestWatchPrefixStopsAtTheLimit writes concurrently, so that the feed usually delivers several changes in one batch.
func TestWatchPrefixStopsAtTheLimit(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		clitest.StartServers(t, 1)
		content := filepath.Join(t.TempDir(), "content")
		clitest.WriteFile(t, content, []byte("abc"))
		var ended atomic.Bool
		var writers sync.WaitGroup
		defer writers.Wait()
		defer ended.Store(true)
		for i := range 8 {
			writers.Go(func() {
				for !ended.Load() {
					if status, _, said := clitest.Run(t, "put", fmt.Sprint("docs/", i), content); status != 0 && !ended.Swap(true) {
						t.Error(said)
					}
					time.Sleep(100 * time.Millisecond) // The writers wake up at the same instant.
				}
			})
		}
		for range 3 {
			if status, out, said := clitest.Run(t, "watch", "-r", "docs", "--changes", "2"); status != 0 || strings.Count(out, "\n") != 2 {
				t.Fatalf("status %d, want 0 and two lines:\n%s%s", status, out, said)
			}
		}
	})
}
