// Package expiry runs the lifecycle rules of all buckets as a job. The job's memo is the progress of the unfinished run, so
// any node continues a run where it was interrupted. Storing a rule defines the job; see [job.Store.SetLifecycle].
//
// The package has no locks or goroutines of its own.
package expiry

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/buckets/lifecycle"
	"github.com/foci-store/foci/internal/buckets/restoring"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/jobs/runner"
)

// saveInterval is the shortest time between two saves of a run's progress. A crash repeats about this much work.
const saveInterval = 5 * time.Second

// Open is the [runner.Open] of [job.Lifecycle].
func Open(_ context.Context, env runner.Env) (runner.Worker, error) {
	session := peer.With(env.Client.Session(client.SessionOptions{}), peer.Options{CustomerSealed: true}) // Rules need the metadata of SSE-C objects too.
	return &worker{env: env, session: session}, nil
}

type worker struct {
	env     runner.Env
	session *client.Session
}

// Close implements [runner.Worker].
func (*worker) Close() error { return nil }

// Sync implements [runner.Periodic].
func (w *worker) Sync(ctx context.Context) (time.Time, error) {
	if err := restoring.Refuse(ctx, w.session); err != nil {
		return time.Time{}, err
	}
	run := &lifecycle.Run{Catalog: catalog.New(w.session, time.Now), Session: w.session, Log: w.env.Log, Now: time.Now(), Progress: parseMemo(w.env.Memo())}
	var saved time.Time
	run.Checkpoint = func() error {
		w.env.Report("bucket " + run.Bucket())
		if time.Since(saved) < saveInterval {
			return nil
		}
		saved = time.Now()
		return w.save(ctx, run.Progress)
	}
	if err := run.Continue(ctx); err != nil {
		return time.Time{}, errors.Join(err, w.save(ctx, run.Progress))
	}
	return run.Began, w.save(ctx, lifecycle.Progress{})
}

func (w *worker) save(ctx context.Context, p lifecycle.Progress) error {
	memo, err := json.Marshal(p)
	if err != nil {
		return err
	}
	return w.env.SaveMemo(ctx, memo)
}

// parseMemo returns the progress of a new run if the memo is missing or damaged.
func parseMemo(memo []byte) lifecycle.Progress {
	var p lifecycle.Progress
	if err := json.Unmarshal(memo, &p); err != nil {
		return lifecycle.Progress{}
	}
	return p
}
