package fscmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/coreos/go-systemd/v22/daemon"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/files"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cli/mounting"
	"github.com/foci-store/foci/internal/filesys/diskcache"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/node/metrics"
	"github.com/foci-store/foci/internal/server/settings"
)

// The bounds of --cache-size and --max-dirty. The lower bound is one block.
const (
	minMountMemory settings.Size = 4 << 20
	maxMountMemory settings.Size = 1 << 40
)

// mountFlags holds the flags of foci mount.
type mountFlags struct {
	remote              command.Remote
	cfg                 mounting.Config
	cacheSize, maxDirty settings.Size
	diskCacheSize       settings.Size
	token, log          string
	background          bool
	spawned             bool // spawned reports that this process is the child of foci mount --background.
}

const mountHelp = `Mount a file system (see foci fs create) or an ordinary bucket at a directory. An ordinary bucket is
read-only, and its keys appear as paths. Mounting needs Linux with FUSE. To mount at boot, see foci help
fstab.

When close returns, the file's content and name are durable. With --write-back, only fsync waits, which
is much faster for small files.

After SIGINT, SIGTERM, SIGHUP or an unmount, the process stores all changes and exits. Without a quorum
the process waits, and a second signal makes it give up. If changes are lost, the exit status is not 0.

  # Mount a file system until Ctrl-C
  foci mount home /mnt/home
  # Mount it for all users, and return when it is ready
  foci mount home /mnt/home --background --allow-other
  # Mount one directory of a file system
  foci mount home/ann /mnt/ann
  # Mount a snapshot, which is read-only
  foci mount home /mnt/monday --snapshot monday
  # Cache up to 200 GiB of content on a local disk
  foci mount data /mnt/data --disk-cache /var/cache/foci --disk-cache-size 200GiB
  # Read a data set without a request for each open, and see changes within 5 minutes
  foci mount data /mnt/data --read-only --max-stale 5m
  # Browse the objects of a bucket
  foci mount photos /mnt/photos`

func mountCommand(a *command.App) *cobra.Command {
	m := &mountFlags{remote: command.Remote{TimeoutPerOperation: true}, cacheSize: volume.DefaultCacheBytes}
	c := &cobra.Command{
		Use:   "mount NAME[/PATH] DIR",
		Short: "Mount a file system, or a bucket read-only",
		Long:  mountHelp,
		RunE: func(c *cobra.Command, args []string) error {
			if err := m.check(c.Flags(), args[0], args[1]); err != nil {
				return err
			}
			if m.background {
				return m.spawn(c.Context(), a, c.Flags())
			}
			return m.run(c.Context(), a)
		},
	}
	f := c.Flags()
	f.BoolVar(&m.cfg.ReadOnly, "read-only", false, "refuse all changes; a read-only credential is then enough")
	f.StringVar(&m.cfg.Snapshot, "snapshot", "", "name of a snapshot to mount instead of the current files; implies --read-only")
	f.BoolVar(&m.cfg.AllowOther, "allow-other", false, "let other users access the mount, as far as the permissions of each file allow")
	f.BoolVar(&m.background, "background", false, "keep running in the background, and return when the mount is ready")
	command.DurationVar(f, &m.cfg.AttrTimeout, "attr-timeout", volume.DefaultAttrTimeout, "how long names and attributes are cached; 0 disables this cache")
	command.DurationVar(f, &m.cfg.MaxStale, "max-stale", 0, "let a read-only mount miss changes for up to this long, so that opening a cached file needs no request")
	f.Var(&m.cacheSize, "cache-size", "memory for cached file content and read-ahead")
	m.addDiskCacheFlags(f)
	f.BoolVar(&m.cfg.WriteBack, "write-back", false, "let close and other calls return before their changes are durable; a crash then loses the last changes")
	f.Var(&m.maxDirty, "max-dirty", "written data that may wait in memory before writers block (default 64MiB)")
	f.Lookup("max-dirty").DefValue = "0" // This keeps pflag from printing a second default.
	f.StringSliceVarP(&m.cfg.Kernel, "options", "o", nil, "options for the kernel: suid, dev or noexec (default: nosuid,nodev,exec)")
	f.StringVar(&m.cfg.Metrics, "metrics", "", "IP:port on which to serve Prometheus metrics")
	f.StringVar(&m.token, "metrics-token", "", "file with the bearer token that scrapers must send; required unless --metrics is a loopback address")
	f.StringVar(&m.log, "log", "", "file to append the log to (default: standard error, or ~/.local/state/foci/mount-NAME.log with --background)")
	f.BoolVar(&m.spawned, "spawned", false, "")
	f.Lookup("spawned").Hidden = true
	m.remote.Add(a, c)
	return c
}

func (m *mountFlags) addDiskCacheFlags(f *pflag.FlagSet) {
	m.diskCacheSize = diskcache.DefaultSize
	f.StringVar(&m.cfg.DiskCache.Dir, "disk-cache", "", "local directory that keeps the content that is read, also across restarts (default: no disk cache)")
	f.Var(&m.diskCacheSize, "disk-cache-size", "disk space for --disk-cache, including the content of other mounts that share the directory")
	f.BoolVar(&m.cfg.DiskCache.Encrypted, "disk-cache-encrypted", false, "also keep encrypted content in --disk-cache, as plaintext")
}

// checkDiskCache validates the flags of the disk cache, and completes m.cfg.
func (m *mountFlags) checkDiskCache(f *pflag.FlagSet) error {
	o := &m.cfg.DiskCache
	o.Size = int64(m.diskCacheSize)
	switch {
	case o.Dir == "" && f.Changed("disk-cache"):
		return command.Usagef("--disk-cache is empty: want a local directory")
	case o.Dir == "" && (f.Changed("disk-cache-size") || o.Encrypted):
		return command.Usagef("--disk-cache-size and --disk-cache-encrypted need --disk-cache")
	case o.Size < diskcache.MinSize:
		return command.Usagef("--disk-cache-size %v: want at least %v", m.diskCacheSize, settings.Size(diskcache.MinSize))
	}
	return nil
}

func (m *mountFlags) checkMaxStale(f *pflag.FlagSet) error {
	switch cfg := &m.cfg; {
	case cfg.MaxStale == 0:
	case cfg.MaxStale < 0 || cfg.MaxStale > volume.MaxStaleLimit:
		return command.Usagef("--max-stale %v: want 0 to 365d", cfg.MaxStale)
	case cfg.Snapshot != "":
		return command.Usagef("--max-stale does not apply to a snapshot, which never changes; leave the flag out")
	case !cfg.ReadOnly:
		return command.Usagef("--max-stale needs --read-only")
	case f.Changed("attr-timeout"):
		return command.Usagef("--max-stale replaces --attr-timeout; leave one of the flags out")
	}
	return nil
}

// check validates the arguments and the mount point, and completes m.cfg.
func (m *mountFlags) check(f *pflag.FlagSet, name, dir string) (err error) {
	cfg := &m.cfg
	if cfg.Bucket, cfg.Subdir, err = mounting.ParseSource(command.WithoutScheme(name)); err != nil {
		return command.Usage(err)
	}
	if cfg.Dir = dir; !f.Changed("read-only") && cfg.Snapshot != "" {
		cfg.ReadOnly = true
	}
	cfg.CacheBytes, cfg.MaxDirty = int64(m.cacheSize), int64(m.maxDirty)
	unknown := slices.IndexFunc(cfg.Kernel, func(o string) bool { return !slices.Contains(mounting.KernelOptions, o) })
	switch {
	case f.Changed("snapshot") && cfg.Snapshot == "":
		return command.Usagef("--snapshot is empty: want the name of a snapshot")
	case cfg.Snapshot != "" && !cfg.ReadOnly:
		return command.Usagef("--read-only=false does not apply to a snapshot; leave one of the flags out")
	case dir == "":
		return command.Usagef("DIR is empty: want the directory to mount at")
	case cfg.AttrTimeout < 0:
		return command.Usagef("--attr-timeout %v: want 0 or more", cfg.AttrTimeout)
	case m.cacheSize < minMountMemory || m.cacheSize > maxMountMemory:
		return command.Usagef("--cache-size %v: want %v to %v", m.cacheSize, minMountMemory, maxMountMemory)
	case f.Changed("max-dirty") && (m.maxDirty < minMountMemory || m.maxDirty > maxMountMemory):
		return command.Usagef("--max-dirty %v: want %v to %v", m.maxDirty, minMountMemory, maxMountMemory)
	case cfg.WriteBack && cfg.ReadOnly:
		return command.Usagef("--write-back does not apply to a read-only mount; leave one of the flags out")
	case f.Changed("max-dirty") && cfg.ReadOnly:
		return command.Usagef("--max-dirty does not apply to a read-only mount; leave one of the flags out")
	case unknown >= 0:
		return command.Usagef("--options %.80q: want %s", cfg.Kernel[unknown], strings.Join(mounting.KernelOptions, ", "))
	case m.token != "" && cfg.Metrics == "":
		return command.Usagef("--metrics-token needs --metrics")
	}
	if err := m.checkMaxStale(f); err != nil {
		return err
	}
	if err := errors.Join(command.CheckLocalPath("DIR", dir), command.CheckLocalPath("--log", m.log)); err != nil {
		return command.Usage(err)
	}
	if err := m.checkDiskCache(f); err != nil {
		return err
	}
	if cfg.Metrics != "" {
		if err := metrics.CheckAddr(cfg.Metrics, m.token != ""); err != nil {
			return command.Usage(err)
		}
	}
	cfg.Dir, err = mounting.CheckMountPoint(cfg)
	return err
}

// spawn runs the same command in a background process, and returns when its mount is ready.
func (m *mountFlags) spawn(ctx context.Context, a *command.App, f *pflag.FlagSet) error {
	args := []string{"mount", "--spawned"}
	f.Visit(func(flag *pflag.Flag) {
		values := []string{flag.Value.String()}
		switch v := flag.Value.(type) {
		case pflag.SliceValue:
			values = v.GetSlice()
		case *settings.Size:
			exact, _ := v.MarshalText() // String rounds, and MarshalText cannot fail.
			values[0] = string(exact)
		}
		for _, value := range values {
			if flag.Name != "background" {
				args = append(args, "--"+flag.Name+"="+value)
			}
		}
	})
	a.SetGrace(command.ServeGrace)
	ready, err := mounting.Spawn(ctx, append(args, "--", m.cfg.Source(), m.cfg.Dir), a.Stderr)
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.Exited() {
		return command.Exit(exit.ExitCode()) // The process has printed its error.
	} else if err != nil {
		return foci.Errorf(foci.Internal, "mount %s: %w", m.cfg.Dir, err)
	}
	return announceMount(a, ready)
}

// run mounts, and returns when the mount has ended.
func (m *mountFlags) run(ctx context.Context, a *command.App) (err error) {
	if m.token != "" {
		if m.cfg.Token, err = metrics.LoadToken(files.OS(), m.token); err != nil {
			return err
		}
	}
	log, err := m.openLog()
	if err != nil {
		return err
	}
	m.cfg.Logger = mountLogger(a, a.Stderr)
	if log != nil {
		defer log.Close()
		m.cfg.Logger = mountLogger(a, log)
	}
	c, err := m.remote.Dial(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = command.CloseClient(ctx, c) }()
	signals, restore := takeOverSignals(a)
	defer restore()
	mount, err := mounting.Start(ctx, c, m.cfg)
	if err != nil {
		return err
	}
	// From here on, only Run may end the process, because it alone stores the changes.
	until, stop := context.WithCancel(context.Background())
	defer stop()
	if err = m.reportReady(a, mount.Ready(), log); err != nil || ctx.Err() != nil {
		stop()
	}
	if err = errors.Join(err, mount.Run(until, signals)); err != nil && log != nil && !m.spawned {
		m.cfg.Logger.Error("the mount has failed", "err", err.Error())
	}
	return err
}

// takeOverSignals returns a channel for all signals that ask the process to stop. The process no longer
// exits after a grace period or at a second signal.
func takeOverSignals(a *command.App) (signals chan os.Signal, restore func()) {
	a.SetGrace(math.MaxInt64)
	a.KeepSignals.Store(true)
	signals, brokenPipes := make(chan os.Signal, 3), make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	if !signal.Ignored(syscall.SIGHUP) { // nohup ignores it.
		signal.Notify(signals, syscall.SIGHUP)
	}
	signal.Notify(brokenPipes, syscall.SIGPIPE) // A closed standard error must not end the process.
	return signals, func() {
		signal.Stop(signals)
		signal.Stop(brokenPipes)
	}
}

// openLog opens the log file. It returns nil if the log goes to standard error.
func (m *mountFlags) openLog() (f *os.File, err error) {
	if m.log == "" && !m.spawned {
		return nil, nil
	}
	if m.log == "" {
		m.log, err = defaultMountLog(m.cfg.Bucket)
	}
	if err == nil {
		m.log, err = filepath.Abs(m.log)
	}
	if err == nil {
		f, err = os.OpenFile(m.log, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	}
	if err != nil {
		return nil, &foci.Error{Kind: foci.Invalid, Msg: "cannot open the log of the mount", Err: err, Fix: "choose a writable file with --log, or with log= in /etc/fstab"}
	}
	return f, nil
}

// defaultMountLog returns the log file of a background mount, and creates its directory.
func defaultMountLog(bucket string) (string, error) {
	state := os.Getenv("XDG_STATE_HOME")
	if !filepath.IsAbs(state) {
		home, err := os.UserHomeDir()
		if err != nil {
			return "", err
		}
		state = filepath.Join(home, ".local", "state")
	}
	dir := filepath.Join(state, "foci")
	return filepath.Join(dir, "mount-"+bucket+".log"), os.MkdirAll(dir, 0o700)
}

func mountLogger(a *command.App, w io.Writer) *slog.Logger {
	if a.JSON {
		return slog.New(slog.NewJSONHandler(w, nil))
	}
	return slog.New(slog.NewTextHandler(w, nil))
}

// reportReady tells the parent process, or else the user and systemd, that the mount is ready.
func (m *mountFlags) reportReady(a *command.App, ready mounting.Ready, log *os.File) error {
	if ready.Log = m.log; log != nil {
		m.cfg.Logger.Info("mounted", "name", ready.Name, "dir", ready.Dir, "pid", ready.PID, "read_only", ready.ReadOnly)
	}
	if m.spawned {
		return mounting.Detach(ready, log)
	}
	command.NotifySystemd(m.cfg.Logger, daemon.SdNotifyReady)
	return announceMount(a, ready)
}

func announceMount(a *command.App, r mounting.Ready) error {
	return a.Print(r, func() error {
		what, mode, log := "bucket", "", ""
		if r.FileSystem {
			what = "file system"
		}
		if r.Snapshot != "" {
			what = fmt.Sprintf("snapshot %q of the %s", r.Snapshot, what)
		}
		if r.Subdir != "" {
			what = fmt.Sprintf("directory %q of the %s", r.Subdir, what)
		}
		if r.ReadOnly {
			mode = " read-only"
		}
		if r.Log != "" {
			log = ", log " + r.Log
		}
		a.Message("mounted the %s %s%s at %s (process %d%s)", what, r.Name, mode, r.Dir, r.PID, log)
		return nil
	})
}
