package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"
)

// serverSets are the objects of -server, which are first put and then read with empty caches.
var serverSets = []objectSet{{500, 100}, {100, 2 << 10}, {16, 16 << 10}, {1, 256 << 10}}

// compareServers measures one process of each system, with its default settings, on several modelled hard disks.
func compareServers(ctx context.Context, out io.Writer, o options) error {
	var loads []string
	for _, set := range serverSets {
		loads = append(loads, set.loadName("put"), set.loadName("get"))
	}
	if o.serverDisks < minServerDisks || o.diskOptions.slowdown < 1 {
		return fmt.Errorf("-server-disks must be at least %d, and -slowdown at least 1", minServerDisks)
	}
	if err := errors.Join(o.validate(), o.rows.validate("-rows", append(loads, besideLoad)), canModelDisks()); err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM, syscall.SIGHUP) // The disks must be released.
	defer stop()
	dir, foci, err := o.prepare()
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	systems, err := o.chooseSystems([]system{{name: "Foci"}, {name: "MinIO", binary: "minio"}}, foci)
	if err != nil {
		return err
	}
	return measureInTurn(out, systems, o.runs, func(_ int, y system) (rows []row, err error) {
		var store diskStore = fociServer{o.serverDisks}
		if y.binary == "minio" {
			store = minioServer{o.serverDisks}
		}
		r := &diskRun{diskOptions: o.diskOptions, diskSystem: diskSystem{y.name, y.binary, o.serverDisks, store}}
		err = r.run(ctx, dir, func(ctx context.Context) (err error) {
			rows, err = r.measureServer(ctx, o.rows)
			return err
		})
		return rows, err
	})
}

const (
	// minServerDisks is the number of disks from which both systems use an erasure code with two parity shards.
	minServerDisks = 4
	// wideServerDisks is the number of disks from which MinIO has four parity shards. Foci then gets the same code.
	wideServerDisks = 8
	// besideLoad is the name of the small puts beside a large upload in the flag -rows.
	besideLoad = "beside"
)

func (set objectSet) loadName(op string) string { return loadName(op, int(set.kib<<10)) }

// measureServer returns the chosen rows. The puts of a set also run if only its gets are chosen.
func (r *diskRun) measureServer(ctx context.Context, chosen selection) (rows []row, err error) {
	if err := r.awaitReady(ctx, 1); err != nil {
		return nil, err
	}
	for _, set := range serverSets {
		if chosen.includes(set.loadName("put"), set.loadName("get")) {
			if err := r.putAll(ctx, set.loadName("set"), set); err != nil {
				return nil, err
			}
		}
	}
	if err := r.getSets(ctx, chosen); err != nil {
		return nil, err
	}
	for _, m := range r.rows {
		rows = append(rows, row{
			name: m.name + ", s", format: "%.1f [busiest disk %.1f, %.0f seeks, %.0f flushes, %.0f MB]", better: lower,
			values: []float64{
				m.elapsed.Seconds(), m.busiest.Seconds() * float64(r.slowdown),
				float64(m.work.Seeks), float64(m.work.Flushes), float64(m.work.Read+m.work.Written) / 1e6,
			},
		})
	}
	if chosen.includes(besideLoad) {
		slowest, err := r.putBesideUpload(ctx)
		return append(rows, row{name: "slowest small put beside an upload, s", format: "%.2f", values: []float64{slowest.Seconds()}, better: lower}), err
	}
	return rows, nil
}

// getSets gets up to 100 objects of each chosen set, with empty caches.
func (r *diskRun) getSets(ctx context.Context, chosen selection) error {
	sets := slices.DeleteFunc(slices.Clone(serverSets), func(set objectSet) bool { return !chosen.includes(set.loadName("get")) })
	if len(sets) == 0 {
		return nil
	}
	if err := r.restartCold(ctx); err != nil {
		return err
	}
	for _, set := range sets {
		if err := r.getSome(ctx, set.loadName("set"), set, min(set.count, 100)); err != nil {
			return err
		}
	}
	return nil
}

// putBesideUpload puts small objects, one at a time, during one large put. It returns the longest latency.
func (r *diskRun) putBesideUpload(ctx context.Context) (slowest time.Duration, err error) {
	small, large := serverSets[0].randomContent(), serverSets[len(serverSets)-1].randomContent()
	done := make(chan error, 1)
	go func() { done <- r.put(ctx, "beside", large, 0) }()
	for i := int64(1); err == nil && len(done) == 0; i++ {
		began := time.Now()
		err = r.put(ctx, "beside", small, i)
		slowest = max(slowest, time.Since(began))
	}
	return slowest, errors.Join(err, <-done)
}

// fociServer is foci serve with a list of disks.
type fociServer struct{ disks int }

func (f fociServer) create(s *server) error {
	if err := f.restart(s); err != nil {
		return err
	}
	return s.useAdminKeys("node")
}

func (f fociServer) restart(s *server) error {
	args := []string{"serve", "--dir", s.path("node"), "--s3", s.addr(0), "--addr", s.addr(1), "--console", s.addr(2)}
	args = append(args, s.fociCertFlags()...)
	if f.disks >= wideServerDisks {
		args = append(args, "--redundancy", fmt.Sprint(f.disks-4, "+4"))
	}
	for i := range f.disks {
		args = append(args, s.path("drive%d", i))
	}
	return s.spawn([]string{"XDG_CONFIG_HOME=" + s.path("config")}, args...)
}

// ready returns nil, because the caller also waits for the bucket.
func (fociServer) ready(context.Context, *server, int) error { return nil }

func (fociServer) rebuilder(*server, int) (func(context.Context) error, error) { return nil, nil }

// minioServer is one MinIO process.
type minioServer struct{ disks int }

func (m minioServer) create(s *server) error { return m.restart(s) }

func (m minioServer) restart(s *server) error {
	defaults := slices.DeleteFunc(slices.Clone(minioEnv), func(setting string) bool { return setting == minioSync })
	return s.spawn(defaults, "server", "--quiet", "--certs-dir", s.path(certsDir), "--address", s.addr(0), s.path("drive{0...%d}/data", m.disks-1))
}

func (minioServer) ready(ctx context.Context, s *server, _ int) error {
	return respondsOK(ctx, "http://"+s.addr(0)+"/minio/health/cluster")
}

func (minioServer) rebuilder(*server, int) (func(context.Context) error, error) { return nil, nil }
