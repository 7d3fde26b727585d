package clustercmd

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/core/schedule"
	"github.com/foci-store/foci/internal/jobs/backups"
	"github.com/foci-store/foci/internal/remote/backupplan"
	"github.com/foci-store/foci/internal/remote/job"
)

const scheduleHelp = `Let the cluster back itself up to a disk or an S3 store. Without a subcommand, list the schedules. All
subcommands need an administrator credential. A schedule has one of these states:

  ok          the newest backup is complete and on time
  pending     the first backup has not finished yet
  vanished    the repository is missing, as when its disk is not mounted
  late        the newest backup is older than one and a half intervals
  incomplete  the newest backup lacks data, such as a damaged file system
  damaged     backups are damaged or missing, and nobody has acknowledged the loss
  failing     the job is stuck, or cannot verify or remove backups
  unlocked    the bucket has object lock, but the newest backup's locks cannot be extended
  unsafe      the repository is in memory, or on a disk with the cluster's data
  paused      the schedule makes no backups until it is resumed

  # Back up the cluster once a day, and keep 7 daily and 4 weekly backups
  foci backups schedule add daily dest://offsite/backups/foci
  # Show the age of each schedule's last backup
  foci backups schedule ls`

func scheduleCommand(a *command.App) *cobra.Command {
	c := scheduleList(a, &cobra.Command{Use: "schedule", Short: "Let the cluster make, verify and expire backups", Long: scheduleHelp})
	c.AddCommand(scheduleAdd(a), scheduleList(a, &cobra.Command{
		Use: "ls", Aliases: []string{"list"}, Short: "List the backup schedules with their state",
		Long: `List the schedules. AGE is the time since the newest complete backup began. The help of foci backups
schedule explains the states.

  # Print one JSON object per schedule
  foci backups schedule ls --json`,
	}), scheduleSet(a), scheduleRun(a), scheduleAcknowledge(a), schedulePause(a), scheduleResume(a), scheduleRemove(a))
	return c
}

func schedulesOf(cl *client.Client) backups.Admin {
	return backups.Admin{Store: job.Store{Session: cl.Session(client.SessionOptions{})}}
}

func scheduleList(a *command.App, c *cobra.Command) *cobra.Command {
	return a.QueryCommand(c, func(ctx context.Context, cl *client.Client) error {
		all, err := schedulesOf(cl).Statuses(ctx)
		if err != nil {
			return err
		}
		reports := backupplan.Reports(all, time.Now())
		if len(reports) == 0 {
			a.Message("there are no backup schedules: add one with foci backups schedule add")
		}
		return printReports(a, reports, "NAME STATE AGE EVERY ~KEEP ~BUCKETS ~REPOSITORY", func(r *backupplan.Report, age string) []string {
			return []string{r.Name, string(r.State), age, formatTiming(r), r.Keep.String(), cmp.Or(strings.Join(r.Buckets, ","), "all"), command.Printable(r.Place())}
		})
	})
}

// formatInterval omits the trailing zeros of a text such as "24h0m0s".
func formatInterval(d time.Duration) string {
	return strings.Replace(strings.Replace(d.String(), "m0s", "m", 1), "h0m", "h", 1)
}

func formatTiming(r *backupplan.Report) string {
	return strings.TrimSuffix(formatInterval(r.Interval)+" at "+r.At, " at ")
}

// addRetentionFlags adds the flags that set a retention.
func addRetentionFlags(f *pflag.FlagSet, r *schedule.Retention) {
	f.IntVar(&r.Last, "keep-last", 0, "keep this `number` of the newest backups")
	f.IntVar(&r.Hourly, "keep-hourly", 0, "`number` of hours whose first backup is kept")
	f.IntVar(&r.Daily, "keep-daily", 0, "`number` of days whose first backup is kept")
	f.IntVar(&r.Weekly, "keep-weekly", 0, "`number` of weeks whose first backup is kept")
	f.IntVar(&r.Monthly, "keep-monthly", 0, "`number` of months whose first backup is kept")
}

// retentionFlags has the same order as [schedule.Retention.Counts].
var retentionFlags = [...]string{"keep-last", "keep-hourly", "keep-daily", "keep-weekly", "keep-monthly"}

func hasRetention(c *cobra.Command) bool {
	return slices.ContainsFunc(retentionFlags[:], c.Flags().Changed)
}

// scheduleFlags are the flags that both add and set have.
type scheduleFlags struct {
	spec     backupplan.Spec
	interval time.Duration
}

func (o *scheduleFlags) add(c *cobra.Command) {
	f := c.Flags()
	command.DurationVar(f, &o.interval, "every", 24*time.Hour, "time from the start of one backup to the start of the next")
	f.StringVar(&o.spec.At, "at", "", "`time` of day at which the backups begin, such as 03:00 in this machine's time zone, or 03:00+01:00; \"\" removes it")
	f.StringVar(&o.spec.Machine, "machine", "", "`name` of the machine that has the directory, as in foci node ls (default: the only machine)")
	addRetentionFlags(f, &o.spec.Keep)
	f.StringSliceVar(&o.spec.Buckets, "bucket", nil, "back up only this bucket or file system; may be repeated")
	f.IntVar(&o.spec.VerifyRuns, "verify-runs", 0, "verify the whole repository in this `number` of runs (default: the runs of 30 days)")
	f.IntVar(&o.spec.Parallel, "parallel", backupplan.DefaultParallel, "number of files to process concurrently; each uses up to 200 MiB of a node's memory")
	c.PreRunE = func(*cobra.Command, []string) error {
		switch {
		case f.Changed("bucket") && len(o.spec.Buckets) == 0:
			return command.Usagef("--bucket is empty: want the name of a bucket")
		case f.Changed("machine") && o.spec.Machine == "":
			return command.Usagef("--machine is empty: want a name from foci node ls")
		case o.spec.Parallel < 1 || o.spec.Parallel > backupplan.MaxParallel:
			return command.Usagef("--parallel %d: want 1 to %d", o.spec.Parallel, backupplan.MaxParallel)
		}
		return nil
	}
}

// apply copies the flags that were given. A retention rule keeps its count if its flag was not given.
func (o *scheduleFlags) apply(given func(flag string) bool, s *backupplan.Spec, interval *time.Duration) {
	for i, count := range []*int{&s.Keep.Last, &s.Keep.Hourly, &s.Keep.Daily, &s.Keep.Weekly, &s.Keep.Monthly} {
		if given(retentionFlags[i]) {
			*count = o.spec.Keep.Counts()[i]
		}
	}
	if given("every") {
		*interval = o.interval
	}
	if given("at") {
		s.At = backupplan.LocalAt(o.spec.At, time.Now())
	}
	if given("machine") {
		s.Machine = o.spec.Machine
	}
	if given("bucket") {
		s.Buckets = o.spec.Buckets
	}
	if given("verify-runs") {
		s.VerifyRuns = o.spec.VerifyRuns
	}
	if given("parallel") {
		s.Parallel = o.spec.Parallel
	}
}

// printSchedule prints a schedule's report as JSON, or else one line that says what has happened to the schedule.
func printSchedule(a *command.App, s *job.Status, happened func(*backupplan.Report) string) error {
	r := backupplan.ReportOf(s, time.Now())
	return a.Print(r, func() error { return a.Line("%s: %s", command.Printable(r.Name), happened(&r)) })
}

func describeSchedule(r *backupplan.Report) string {
	scope := cmp.Or(strings.Join(r.Buckets, ","), "the whole cluster")
	return "backs up " + command.Printable(scope) + " to " + command.Printable(r.Place()) + " every " + formatTiming(r) + ", and keeps " + r.Keep.String()
}

const scheduleAddHelp = `Add a schedule. The first backup begins at once.

LOCATION is the absolute path of a directory on a machine of the cluster. The directory must be empty,
missing or a repository, and must not be on a data disk. For an S3 store, create the bucket there, run
foci destination add, and write dest://DESTINATION/BUCKET[/PREFIX].

A backup stays if any --keep flag keeps it. Without these flags, the schedule keeps 7 daily and 4 weekly
backups. The newest good backup always stays.

A new repository is encrypted, so first save and confirm the recovery key; see foci help recovery-key.

  # Back up the cluster to a mounted disk every night
  foci backups schedule add nightly /mnt/backup/foci --at 03:00
  # Back up the cluster to an S3 store, and keep 7 daily and 4 weekly backups
  foci backups schedule add daily dest://offsite/backups/foci --at 03:00
  # Back up one bucket every hour
  foci backups schedule add hourly dest://offsite/backups/docs --bucket docs --every 1h --keep-hourly 24 --keep-daily 30`

func scheduleAdd(a *command.App) *cobra.Command {
	var o scheduleFlags
	c := &cobra.Command{
		Use: "add NAME LOCATION", Short: "Start to make backups regularly", Long: scheduleAddHelp,
	}
	o.add(c)
	c.Flags().BoolVar(&o.spec.Plain, "plain", false, "do not encrypt a new repository; it then holds no keys, and the store's operator can read it")
	return a.LongCommand(c, func(c *cobra.Command, r *command.Remote, args []string) error {
		if _, err := backups.ParseRepository(args[1]); err != nil {
			return command.Usage(err)
		}
		spec := backupplan.Spec{Repository: args[1], Plain: o.spec.Plain}
		if !hasRetention(c) {
			spec.Keep = backupplan.DefaultRetention
		}
		o.apply(c.Flags().Changed, &spec, &o.interval)
		if err := cmp.Or(spec.Validate(), spec.CheckAt(o.interval)); err != nil {
			return command.Usage(err)
		}
		return r.WithClient(c.Context(), func(ctx context.Context, cl *client.Client) error {
			j, err := schedulesOf(cl).Add(ctx, args[0], o.interval, spec)
			if err != nil {
				return err
			}
			a.Message("a restore needs %s: keep copies outside the cluster", restoreNeeds(&j, spec.Plain))
			if started, err := schedulesOf(cl).Status(ctx, j.Name); err == nil { // foci status reports the problem in any case.
				if why := backupplan.ParseMemo(started.State.Memo).Unsafe; why != "" {
					a.Message("%s", command.EscapeText(why))
				}
			}
			s := job.StatusOf(j, job.State{}, time.Now())
			return printSchedule(a, &s, describeSchedule)
		})
	})
}

// restoreNeeds lists the secrets that are needed to restore a schedule's backups.
func restoreNeeds(j *job.Job, isPlain bool) string {
	needs := "the recovery key"
	if isPlain {
		needs = "the cluster key and any master key file"
	}
	if j.Destination != "" {
		needs += ", and the store's address and key pair"
	}
	return needs
}

// namedSchedule completes a command whose only argument is the name of a schedule.
func namedSchedule(a *command.App, c *cobra.Command, do func(ctx context.Context, admin backups.Admin, name string) (job.Status, error), happened func(*backupplan.Report) string) *cobra.Command {
	return a.RemoteCommand(c, func(c *cobra.Command, r *command.Remote, args []string) error {
		return r.WithClient(c.Context(), func(ctx context.Context, cl *client.Client) error {
			admin := schedulesOf(cl)
			j, err := admin.Get(ctx, args[0])
			if err != nil {
				return err
			}
			if j.Kind != job.Backup {
				_, err := backupplan.SpecOf(&j)
				return err
			}
			s, err := do(ctx, admin, args[0])
			if err != nil {
				return err
			}
			return printSchedule(a, &s, happened)
		})
	})
}

func scheduleSet(a *command.App) *cobra.Command {
	var o scheduleFlags
	c := &cobra.Command{
		Use: "set NAME", Short: "Change the interval, the retention or the buckets of a schedule",
		Long: `Change the given settings, and keep the others. To drop a rule of retention, set its count to 0. A
shorter retention takes effect in the next run. If you drop a bucket, the backups that contain it stay
until you remove them with foci backups rm.

  # Also keep one backup of each of the last 12 months
  foci backups schedule set daily --keep-monthly 12`,
	}
	o.add(c)
	return namedSchedule(a, c, func(ctx context.Context, admin backups.Admin, name string) (job.Status, error) {
		given := c.Flags().Changed
		if !hasRetention(c) && !given("every") && !given("at") && !given("machine") && !given("bucket") && !given("verify-runs") && !given("parallel") {
			return job.Status{}, command.Usagef("nothing to change: give --every, --at, --machine, a --keep flag, --bucket, --verify-runs or --parallel")
		}
		if _, err := admin.Change(ctx, name, func(s *backupplan.Spec, interval *time.Duration) { o.apply(given, s, interval) }); err != nil {
			return job.Status{}, err
		}
		return admin.Status(ctx, name)
	}, describeSchedule)
}

func scheduleRun(a *command.App) *cobra.Command {
	return namedSchedule(a, &cobra.Command{
		Use: "run NAME", Short: "Make a scheduled backup now, and wait for it",
		Long: `Start a run of a schedule, and wait until the run has ended. The command fails if the backup fails or is
incomplete. Unless the schedule has a time of day, the next run begins one interval after this run began.
If you interrupt the command, the run continues.

  # Back up before an upgrade
  foci backups schedule run daily`,
	}, func(ctx context.Context, admin backups.Admin, name string) (job.Status, error) {
		defer a.Waiting("waiting for the backup; foci jobs show prints its progress")()
		s, err := admin.RunRound(ctx, name)
		if err != nil {
			return s, err
		}
		if r := backupplan.ReportOf(&s, time.Now()); r.State == backupplan.Damaged || r.State == backupplan.Failing || r.State == backupplan.Unsafe {
			a.Message("%s", command.EscapeText(r.Reason))
		}
		return s, backupplan.RequireComplete(&s)
	}, func(r *backupplan.Report) string { return "made backup " + r.Backup })
}

func scheduleAcknowledge(a *command.App) *cobra.Command {
	var losses string
	return namedSchedule(a, &cobra.Command{
		Use: "acknowledge NAME", Short: "Stop reporting the damaged and vanished backups of a schedule",
		Long: `Accept the losses that a schedule has found so far. Any further loss is reported again. Damaged backups
stay until they expire, because the rest of their content can be restored. The next run deletes the
remaining files of vanished backups, so first put back the files that you can recover.

  # Accept the losses of the schedule daily
  foci backups schedule acknowledge daily`,
	}, func(ctx context.Context, admin backups.Admin, name string) (_ job.Status, err error) {
		if losses, err = admin.Acknowledge(ctx, name); err != nil {
			return job.Status{}, err
		}
		return admin.Status(ctx, name)
	}, func(*backupplan.Report) string {
		if losses == "" {
			return "there is no loss to acknowledge"
		}
		return "acknowledged that " + command.EscapeText(losses)
	})
}

// stopSchedule pauses a schedule, and waits until no node runs it.
func stopSchedule(ctx context.Context, admin backups.Admin, name string) (job.Status, error) {
	if err := admin.Pause(ctx, name); err != nil {
		return job.Status{}, err
	}
	return admin.AwaitStopped(ctx, name)
}

func schedulePause(a *command.App) *cobra.Command {
	return namedSchedule(a, &cobra.Command{
		Use: "pause NAME", Short: "Stop making backups for a while",
		Long: `Pause a schedule, and wait until its node has stopped. A backup that is running continues from its
saved progress when you resume the schedule. A paused schedule still becomes late.

  # Pause the schedule daily
  foci backups schedule pause daily`,
	}, stopSchedule, func(*backupplan.Report) string { return "paused" })
}

func scheduleResume(a *command.App) *cobra.Command {
	return namedSchedule(a, &cobra.Command{
		Use: "resume NAME", Short: "Continue a paused schedule",
		Long: `Continue a paused schedule. If a backup is due, it begins at once. A schedule that came from a restore
starts with a full backup, and never removes the backups of the original cluster.

  # Resume the schedule daily
  foci backups schedule resume daily`,
	}, func(ctx context.Context, admin backups.Admin, name string) (job.Status, error) {
		if err := admin.Resume(ctx, name); err != nil {
			return job.Status{}, err
		}
		return admin.Status(ctx, name)
	}, func(*backupplan.Report) string { return "resumed" })
}

func scheduleRemove(a *command.App) *cobra.Command {
	return namedSchedule(a, &cobra.Command{
		Use: "rm NAME", Aliases: []string{"remove"}, Short: "Remove a schedule, and keep its backups",
		Long: `Stop a schedule and remove it. Its backups stay until you remove them with foci backups rm, even if you
add a schedule with the same name.

  # Remove the schedule daily
  foci backups schedule rm daily`,
	}, func(ctx context.Context, admin backups.Admin, name string) (job.Status, error) {
		s, err := stopSchedule(ctx, admin, name)
		if err == nil {
			_, err = admin.Remove(ctx, name)
		}
		return s, err
	}, func(r *backupplan.Report) string {
		return "removed; its backups stay in " + command.Printable(r.Repository)
	})
}
