package mirror

import (
	"errors"
	"io/fs"
	"testing"
	"time"

	"github.com/foci-store/foci/client/focifs"
	"github.com/foci-store/foci/internal/filesys/fsreplica"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/jobs/runner"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// TestFileSystemRounds checks that an idle file system costs no snapshot, and that a change ends the idle time.
func TestFileSystemRounds(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r, ctx := &fociRig{T: t}, t.Context()
		from, to := r.cluster(1, true).Client(), r.cluster(1, true).Client()
		r.must(volume.Create(ctx, from, "home", volume.CreateOptions{Mode: 0o777}))
		src, worked := NewSource(from, "home"), make(chan struct{}, 1)
		src.Progress = fociProgress{report: func() {
			select {
			case worked <- struct{}{}:
			default:
			}
		}}
		target := newFileSystemTarget(src, to, Spec{ID: "id", Bucket: "copy"})
		_, err := target.Prepare(ctx)
		r.must(err)
		mount, err := focifs.Open(ctx, from, "home", focifs.Options{})
		r.must(err)
		defer mount.Close()
		idle := func() bool {
			began := time.Now()
			through, err := target.Round(ctx)
			isSkipped := errors.Is(err, runner.ErrSkipped)
			if err != nil && !isSkipped || through.Before(began) {
				t.Fatalf("a round that began at %v covers only %v: %v", began, through, err)
			}
			select {
			case <-worked:
				return false
			default:
				return isSkipped
			}
		}
		for _, text := range []string{"first", "second"} {
			r.must(mount.WriteFile("file", []byte(text), 0o644))
			if idle() {
				t.Fatal("the round missed a change")
			}
			copied, err := focifs.Open(ctx, to, "copy", focifs.Options{ReadOnly: true})
			r.must(err)
			if got, err := fs.ReadFile(copied, "file"); err != nil || string(got) != text {
				t.Errorf("the copy has %q, %v, want %q", got, err, text)
			}
			r.must(copied.Close())
			testwait.Until(t, 3*time.Minute, "an idle round", func() error {
				if !idle() {
					return errors.New("the round took a snapshot")
				}
				return nil
			})
		}
		r.must(target.Verify(ctx, true, func(d Difference) { t.Errorf("the verification reports %+v", d) }))

		// A rebuilt destination needs a snapshot although no file has changed.
		target.(*fileSystemTarget).replica = fsreplica.Open(to, "rebuilt")
		_, err = target.Prepare(ctx)
		r.must(err)
		if idle() {
			t.Error("the round left the rebuilt destination empty")
		}
	})
}
