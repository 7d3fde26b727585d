package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"syscall"
	"text/tabwriter"
	"time"

	"github.com/minio/minio-go/v7"
)

const (
	// sitesEnv is set for the copy of this program that runs in the new namespaces.
	sitesEnv = "FOCI_BENCH_AT_SITES"

	smallBytes = 1 << 10
	// smallSamples is the number of consecutive small requests of each kind, and of plain round trips.
	smallSamples = 15
	// shortPause is longer than the time for which a gateway of Foci caches users and settings.
	shortPause = 1500 * time.Millisecond
)

// compareSites measures Foci and Garage on three distant sites. It runs this program again in new namespaces,
// so that no interface, mount or process can outlive the measurement.
func compareSites(ctx context.Context, out io.Writer, o options) error {
	if o.runs < 1 || o.siteMiB < 1 || o.siteMiB > 4096 {
		return fmt.Errorf("-runs is %d and -site-mib is %d: -runs must be at least 1, and -site-mib from 1 to 4096", o.runs, o.siteMiB)
	}
	if err := o.systems.validate("-systems", []string{"foci", "garage"}); err != nil {
		return err
	}
	if os.Getenv(sitesEnv) != "" && os.Getpid() == 1 {
		return measureSites(ctx, out, o)
	}
	if os.Getuid() != 0 {
		return errors.New("-sites creates network namespaces: run it as root")
	}
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM, syscall.SIGHUP) // The directory must be removed.
	defer stop()
	dir, foci, err := o.prepare()
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	c := exec.CommandContext(ctx, "/proc/self/exe", slices.Concat(os.Args[1:], []string{"-dir", dir, "-foci", foci})...)
	c.Env = append(os.Environ(), sitesEnv+"=1", "XDG_CONFIG_HOME="+dir) // Ignore the user's CLI contexts.
	c.Stdout, c.Stderr = out, os.Stderr
	c.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWPID, Unshareflags: syscall.CLONE_NEWNS, Pdeathsig: syscall.SIGKILL,
	}
	return c.Run()
}

// siteRun is one measurement of all systems. The systems run at the same time, but only one transfers large objects at a time.
type siteRun struct {
	options
	systems   []*siteSystem
	plain     plainLinks
	roundTrip time.Duration // roundTrip is the median round-trip time of the plain connections.
	content   []byte        // content is the content of a large object.
	rows      []string
}

func measureSites(ctx context.Context, out io.Writer, o options) error {
	tool, err := buildSites()
	if err != nil {
		return err
	}
	r := &siteRun{options: o, content: make([]byte, o.siteMiB<<20)}
	_, _ = rand.Read(r.content)
	if r.plain, err = openPlainLinks(); err != nil {
		return err
	}
	if err := r.addSystems(); err != nil {
		return err
	}
	err = concurrently(len(r.systems), func(i int) error {
		if err := r.systems[i].begin(ctx); err != nil {
			return r.systems[i].explain(err)
		}
		return nil
	})
	for _, step := range []func(context.Context) error{r.measureRoundTrip, r.measureSmall, r.measureUploads, r.measureRebuilds} {
		if err == nil {
			err = step(ctx)
		}
	}
	return errors.Join(err, r.print(out, tool))
}

// addSystems adds the systems that the flags select.
func (r *siteRun) addSystems() (err error) {
	if r.options.systems.includes("foci") {
		err = errors.Join(r.addSystem("Foci", r.foci, fociAtSites{keepWarm: true}), r.addSystem("Foci, defaults", r.foci, fociAtSites{}))
	}
	if r.baseline != "" {
		err = errors.Join(err, r.addSystem("Baseline", r.baseline, fociAtSites{}))
	}
	if r.options.systems.includes("garage") {
		for _, y := range installed([]system{{name: "Garage", binary: "garage"}}) {
			err = errors.Join(err, r.addSystem(y.name, y.binary, garageAtSites{}))
		}
	}
	return err
}

func (r *siteRun) addSystem(name, binary string, store siteStore) (err error) {
	s := &server{system: system{name: name, binary: binary}, access: accessKey, secret: secretKey, port: 7000 + 10*len(r.systems)}
	s.dir, err = os.MkdirTemp(r.dir, "data-")
	r.systems = append(r.systems, &siteSystem{server: s, store: store, samples: map[string][]float64{}})
	return err
}

func elapsed(do func() error) (time.Duration, error) {
	began := time.Now()
	err := do()
	return time.Since(began), err
}

func (r *siteRun) measureRoundTrip(context.Context) (err error) {
	times := make([]time.Duration, smallSamples)
	for i := 0; i < len(times) && err == nil; i++ {
		times[i], err = elapsed(func() error { return r.plain[:1].send([]byte{0}) })
	}
	slices.Sort(times)
	r.roundTrip = times[len(times)/2]
	return err
}

func (r *siteRun) record(y *siteSystem, row string, sample float64) {
	if !slices.Contains(r.rows, row) {
		r.rows = append(r.rows, row)
	}
	y.samples[row] = append(y.samples[row], sample)
}

func (y *siteSystem) putSmall(ctx context.Context, site int) error {
	content := make([]byte, smallBytes)
	_, _ = rand.Read(content)
	_, err := y.gateways[site].PutObject(ctx, bucket, fmt.Sprint("small/", site), bytes.NewReader(content), smallBytes, minio.PutObjectOptions{})
	return err
}

func (y *siteSystem) getSmall(ctx context.Context, site int) error {
	return y.gateways[site].get(ctx, fmt.Sprint("small/", site), smallBytes, minio.GetObjectOptions{})
}

// measureSmall measures gets and puts. They use the gateways of different sites, so that both find an idle gateway after a pause.
func (r *siteRun) measureSmall(ctx context.Context) error {
	for _, phase := range []struct {
		samples int
		pause   time.Duration
	}{{smallSamples, 0}, {r.runs, shortPause}, {1, r.diskOptions.idle}} {
		unit := ", round trips"
		if phase.pause > 0 {
			unit = fmt.Sprintf(" after %g idle seconds%s", phase.pause.Seconds(), unit)
		}
		for range phase.samples {
			if err := pause(ctx, phase.pause); err != nil {
				return err
			}
			if err := r.sampleSmall(ctx, unit); err != nil {
				return err
			}
		}
	}
	return nil
}

// sampleSmall sends one get and one put to each system. The requests mostly wait, so they run at the same time.
func (r *siteRun) sampleSmall(ctx context.Context, unit string) error {
	times := make([]time.Duration, 2*len(r.systems))
	err := concurrently(len(times), func(i int) (err error) {
		y := r.systems[i/2]
		request := [2]func(context.Context, int) error{y.getSmall, y.putSmall}[i%2]
		if times[i], err = elapsed(func() error { return request(ctx, i%2) }); err != nil {
			return y.explain(err)
		}
		return nil
	})
	if err != nil {
		return err
	}
	for i, d := range times {
		r.record(r.systems[i/2], [2]string{"small get", "small put"}[i%2]+unit, d.Seconds()/r.roundTrip.Seconds())
	}
	return nil
}

// measureTransfer records the rate at which each system transfers n large objects, and its share of the rate of plain TCP.
func (r *siteRun) measureTransfer(name string, n int, plain func([]byte) error, transfer func(*siteSystem) error) error {
	fmt.Fprintln(os.Stderr, "measuring the", name)
	syscall.Sync() // Dirty pages of earlier steps must not slow this step.
	ideal, err := elapsed(func() error { return plain(r.content) })
	if err != nil {
		return err
	}
	megabytes := float64(len(r.content)) / 1e6
	for _, y := range r.systems {
		if y.store == (fociAtSites{}) && y.binary == r.foci { // keep_warm does not affect transfers.
			continue
		}
		d, err := elapsed(func() error { return transfer(y) })
		if err != nil {
			return y.explain(fmt.Errorf("%s: %w", name, err))
		}
		r.record(y, name+", share of plain TCP", float64(n)*ideal.Seconds()/d.Seconds())
		r.record(y, name+", MB/s", float64(n)*megabytes/d.Seconds())
	}
	return nil
}

func (r *siteRun) measureUploads(ctx context.Context) (err error) {
	for run := 0; run < r.runs && err == nil; run++ {
		err = r.measureTransfer("upload", 1, r.plain.send, func(y *siteSystem) error {
			body := io.NewSectionReader(distinct{r.content, int64(run)}, 0, int64(len(r.content)))
			opts := minio.PutObjectOptions{DisableMultipart: true, DisableContentSha256: true} // The CPU must not be the limit.
			_, err := y.gateways[0].PutObject(ctx, bucket, fmt.Sprint("large/", run), body, body.Size(), opts)
			return err
		})
	}
	return err
}

// measureRebuilds erases the disk at site 0, and rebuilds it. The downloads are measured in between, because a download
// from a local replica would not use the links.
func (r *siteRun) measureRebuilds(ctx context.Context) error {
	rebuilds := make([]func(context.Context) error, len(r.systems))
	err := concurrently(len(r.systems), func(i int) (err error) {
		if rebuilds[i], err = r.systems[i].eraseDisk(ctx); err != nil {
			return r.systems[i].explain(err)
		}
		return nil
	})
	for run := 0; run < r.runs && err == nil; run++ {
		err = r.measureTransfer("download", 1, r.plain.receive, func(y *siteSystem) error {
			return y.gateways[0].get(ctx, fmt.Sprint("large/", run), len(r.content), minio.GetObjectOptions{})
		})
	}
	if err != nil {
		return err
	}
	return r.measureTransfer("rebuild", r.runs, r.plain.receive, func(y *siteSystem) error {
		return rebuilds[slices.Index(r.systems, y)](ctx)
	})
}

// eraseDisk restarts the node at site 0 with a blank disk, and returns the function that rebuilds the disk.
func (y *siteSystem) eraseDisk(ctx context.Context) (func(context.Context) error, error) {
	rebuild, err := y.store.rebuilder(y.server)
	if err != nil {
		return nil, err
	}
	y.running = y.running[:1] // The other sites keep running.
	y.terminate()
	if err := errors.Join(os.RemoveAll(y.dataDir(0)), os.Mkdir(y.dataDir(0), 0o700), y.store.spawn(y.server, 0)); err != nil {
		return nil, err
	}
	return rebuild, eventually(func() error { return y.getSmall(ctx, 0) })
}

// print writes the median of each row.
func (r *siteRun) print(out io.Writer, tool string) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintf(w, "round trip of %v, by %s", r.roundTrip.Round(100*time.Microsecond), tool)
	for _, y := range r.systems {
		fmt.Fprint(w, "\t", y.name)
	}
	for _, row := range r.rows {
		fmt.Fprint(w, "\n", row)
		for _, y := range r.systems {
			fmt.Fprint(w, "\t")
			if of := slices.Sorted(slices.Values(y.samples[row])); len(of) > 0 {
				fmt.Fprintf(w, "%.2f", (of[(len(of)-1)/2]+of[len(of)/2])/2)
			}
		}
	}
	fmt.Fprintln(w)
	return w.Flush()
}
