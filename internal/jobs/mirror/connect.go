package mirror

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/jobs/runner"
	"github.com/foci-store/foci/internal/remote/destination"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/remote/s3store"
)

// SpecOf returns the settings of a mirror. It fails with Invalid for any other job.
func SpecOf(j *job.Job) (spec Spec, err error) {
	if j.Kind != job.Mirror && j.Kind != job.FileSystemMirror {
		return spec, &foci.Error{Kind: foci.Invalid, Where: "job " + j.Name, Msg: "the job is not a mirror", Fix: "run foci mirror ls to list the mirrors"}
	}
	var stored storedSpec
	err = json.Unmarshal(j.Spec, &stored)
	spec = stored.Spec
	spec.ID = cmp.Or(spec.ID, stored.RestrictedID)
	if err != nil || spec.ID == "" || spec.Bucket == "" {
		return spec, &foci.Error{Kind: foci.Invalid, Where: "job " + j.Name, Msg: "the mirror's settings are not valid", Fix: "remove the mirror with foci jobs rm, and add it again"}
	}
	spec.failback = j.Failback
	return spec, nil
}

// connection is the destination of a mirror. Exactly one of its targets is set.
type connection struct {
	endpoint
	spec        Spec
	destination *destination.Opened
	src         *Source
	target      Target
	fs          FileSystemTarget
	cluster     *destination.Cluster // cluster is nil for an S3 store.
}

// endpoint is the part that [Target] and [FileSystemTarget] share.
type endpoint interface {
	Prepare(ctx context.Context) (notes []string, err error)
	Check(ctx context.Context) error
	Close() error
}

func (c *connection) Close() error {
	err := c.endpoint.Close()
	if c.cluster != nil {
		err = errors.Join(err, c.cluster.Close())
	}
	return err
}

// s3Attempts is how often a request to an S3 store is sent. The runner repeats a failed key anyway.
const s3Attempts = 3

// connect opens the destination of a mirror, and binds a new job to that destination. The argument env is nil
// for a command, to which the bandwidth limit does not apply.
func connect(ctx context.Context, c *client.Client, all *destination.Store, j *job.Job, env *runner.Env) (*connection, error) {
	spec, err := SpecOf(j)
	if err != nil {
		return nil, err
	}
	d, err := all.Open(ctx, j.Destination, destination.S3, destination.Foci)
	if err == nil {
		err = j.Bind(&d.Destination)
	}
	if err != nil {
		return nil, err
	}
	if env == nil { // The runner never gets a job that a trial holds back.
		err := job.Store{Session: c.Session(client.SessionOptions{})}.CheckMayRun(ctx, j)
		if spec.isTrial = isKind(foci.PreconditionFailed, err); err != nil && !spec.isTrial {
			return nil, err
		}
	}
	conn := &connection{spec: spec, destination: d, src: NewSource(c, j.Bucket)}
	conn.src.prefix = spec.Prefix
	var log *slog.Logger
	o := s3store.Options{Attempts: s3Attempts}
	if env != nil {
		log, conn.src.downtimes, conn.src.Progress = env.Log, env.Downtimes, env.Progress
	}
	if env != nil && spec.BytesPerSecond > 0 {
		conn.src.bandwidth = newBandwidth(spec.BytesPerSecond)
		o.BytesPerSecond, o.Sending = spec.BytesPerSecond, func() { conn.src.Report(pacedActivity) }
	}
	if d.Kind == destination.Foci {
		return conn, conn.dial(ctx, d, j.Kind, spec, log)
	}
	if j.Kind == job.FileSystemMirror {
		err := foci.Errorf(foci.Invalid, "bucket %s holds a file system, which only another Foci cluster can mount", j.Bucket)
		return nil, withFix(err, "mirror it to a destination of the kind foci, or back it up with foci backups create")
	}
	store, err := s3store.New(d, o)
	if err != nil {
		return nil, err
	}
	conn.target, err = newS3Target(conn.src, store, spec)
	conn.endpoint = conn.target
	return conn, err
}

// dialTimeout limits the attempt to connect to another cluster.
const dialTimeout = 15 * time.Second

func (c *connection) dial(ctx context.Context, d *destination.Opened, kind job.Kind, spec Spec, log *slog.Logger) (err error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	if c.cluster, err = d.Dial(ctx, log); err != nil {
		return err
	}
	if kind == job.FileSystemMirror {
		c.fs = newFileSystemTarget(c.src, c.cluster.Client, spec)
		c.endpoint = c.fs
	} else {
		c.target = newFociTarget(c.src, c.cluster.Client, spec)
		c.endpoint = c.target
	}
	return nil
}

// Open is the [runner.Open] of both kinds of mirrors.
func Open(ctx context.Context, env runner.Env) (runner.Worker, error) {
	all := destination.OnNode(env.Client.Session(client.SessionOptions{}), env.Keys)
	c, err := connect(ctx, env.Client, all, &env.Job, &env)
	if err != nil {
		return nil, err
	}
	if c.fs != nil {
		return fileSystemWorker{c}, nil
	}
	return &worker{connection: c}, nil
}
