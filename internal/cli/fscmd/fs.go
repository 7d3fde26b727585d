package fscmd

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/bucketcmd"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/filesys/fsadmin"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/server/settings"
)

func fsCommand(a *command.App) *cobra.Command {
	return command.Group(&cobra.Command{
		Use:   "fs",
		Short: "Create, list, check and remove file systems",
		Long: `A file system is a POSIX directory tree that any number of hosts can mount at the same time. It is
stored in a bucket of the same name, which only its mounts may change.

  # Create a file system in the bucket home
  foci fs create home
  # Show its size and its mounts
  foci fs stat home
  # Verify the tree
  foci fs check home`,
	}, fsCreate(a), fsList(a), fsStat(a), fsCheck(a), fsTrace(a), fsWarm(a), fsPromote(a), fsSnapshot(a), fsExport(a), fsRemove(a))
}

const fsCreateHelp = `Create an empty file system in a new bucket. --replicas, --erasure, --groups and --compress work as
in foci bucket create. The root directory belongs to the user who runs this command. If the command is
interrupted, run it again.

The lease TTL is how long the other mounts wait for a mount that has died. A mount that cannot reach
the cluster for that long may lose the changes that it has not synced. The trash grace period is
how long a deleted file keeps using space, and stays readable on other hosts that have it open.
These two settings cannot be changed later. Change the quota, the compression or the redundancy with
foci bucket set.

This command needs an administrator credential.

  # Create a file system with the default redundancy
  foci fs create home
  # Create a file system with a single replica and a limit of 100 GiB
  foci fs create scratch --replicas 1 --quota 100GiB
  # Store large files as four data shards and two parity shards
  foci fs create archive --erasure 4+2
  # Create a file system that compresses the content of its files
  foci fs create logs --compress
  # Create a file system whose content and file names are encrypted at rest
  foci fs create records --encrypt`

func fsCreate(a *command.App) *cobra.Command {
	c := &cobra.Command{Use: "create NAME", Short: "Create a file system", Long: fsCreateHelp, Args: command.UsageArgs(cobra.ExactArgs(1))}
	o := volume.CreateOptions{UID: uint32(max(os.Getuid(), 0)), GID: uint32(max(os.Getgid(), 0))} // Both are -1 on Windows.
	var quota settings.Size
	var encrypt command.EncryptFlag
	encrypt.AddDefault(c)
	var coding bucketcmd.ErasureFlags
	coding.Add(c)
	bucketcmd.AddCompressFlag(c, &o.Compression)
	f := c.Flags()
	groups := f.UintSlice("groups", nil, "groups that store the file system, such as 1,2,3 (default: the layout's default groups)")
	f.Var(&quota, "quota", "maximum total size, such as 100GiB (default: no limit)")
	command.DurationVar(f, &o.TTL, "lease-ttl", volume.DefaultTTL, "time without a heartbeat after which a mount counts as dead")
	command.DurationVar(f, &o.Grace, "trash-grace", volume.DefaultGrace, "time for which deleted data stays readable on other hosts")
	return a.LongCommand(c, func(c *cobra.Command, r *command.Remote, args []string) error {
		name, err := bucketcmd.ParseName(args[0])
		if err := cmp.Or(err, coding.Parse(c)); err != nil {
			return err
		}
		o.Encryption, o.Erasure, o.AcceptLowerRedundancy = encrypt.Encryption, coding.Code, true
		o.Replicas = int(coding.Replicas)
		switch o.Groups, err = bucketcmd.ParseGroups(*groups); {
		case err != nil:
			return err
		case o.TTL < volume.MinTTL || o.TTL > volume.MaxTTL:
			return command.Usagef("--lease-ttl %v: want %v to %v", o.TTL, volume.MinTTL, volume.MaxTTL)
		case o.Grace < time.Millisecond:
			return command.Usagef("--trash-grace %v: want at least 1ms", o.Grace)
		case quota > 0:
			o.Quota = &client.Quota{Bytes: int64(quota)}
		}
		if err := coding.Confirm(c.Context(), a); err != nil {
			return err
		}
		return r.WithClient(c.Context(), func(ctx context.Context, cl *client.Client) error {
			ctx, cancel := context.WithTimeout(ctx, r.Timeout)
			defer cancel()
			return createFileSystem(ctx, a, cl, name, o)
		})
	})
}

func createFileSystem(ctx context.Context, a *command.App, cl *client.Client, name string, o volume.CreateOptions) error {
	defer a.Waiting("file system " + name + " is being created: checking that no group holds objects of its bucket")()
	if err := volume.Create(ctx, cl, name, o); err != nil {
		return err
	}
	s, err := fsadmin.Summarize(ctx, cl, name)
	if err != nil {
		return fmt.Errorf("file system %s was created, but its state cannot be read: %w", name, err)
	}
	b := cl.Bucket(name)
	defer bucketcmd.ExplainCompression(a, &b)
	defer bucketcmd.ExplainPlacement(ctx, a, cl, &b)
	return a.Print(s, func() error {
		return a.Line("file system %s %s created%s", name, bucketcmd.PlacementText(a, cl, &b), bucketcmd.CompressionSuffix(&b))
	})
}

// fileSystemArg returns a RunE function that connects to the cluster and calls do with the name of the
// file system that the first argument gives.
func fileSystemArg(r *command.Remote, do func(ctx context.Context, cl *client.Client, name string) error) func(*cobra.Command, []string) error {
	return func(c *cobra.Command, args []string) error {
		name, err := bucketcmd.ParseName(args[0])
		if err != nil {
			return err
		}
		return r.WithClient(c.Context(), func(ctx context.Context, cl *client.Client) error { return do(ctx, cl, name) })
	}
}

const fsRemoveHelp = `Delete a file system with all its files, and remove its bucket. The command asks for confirmation. If
it is interrupted, the file system cannot be mounted, and you must run the command again.

The command refuses a file system that is mounted or exported, or that a backup or a check is reading.
If a mount has died, the command first waits for one lease TTL. It cannot detect read-only mounts.

This command needs an administrator credential.

  # Delete the file system scratch without a prompt
  foci fs rm scratch --yes`

// fsRemoval is the output of foci fs rm --json.
type fsRemoval struct {
	Name    string `json:"name"`
	Objects int64  `json:"objects"`
	Bytes   int64  `json:"bytes"`
}

func fsRemove(a *command.App) *cobra.Command {
	r := command.Remote{TimeoutPerOperation: true}
	c := &cobra.Command{Use: "rm NAME", Short: "Delete a file system with all its files", Long: fsRemoveHelp, Args: command.UsageArgs(cobra.ExactArgs(1))}
	yes := c.Flags().Bool("yes", false, "skip the confirmation prompt")
	remove := fileSystemArg(&r, func(ctx context.Context, cl *client.Client, name string) error {
		waited := a.Waiting("waiting to see whether a mount renews its lease")
		defer waited()
		s, err := fsadmin.Remove(ctx, cl, name, fsadmin.RemoveOptions{Why: command.Invocation(), Timeout: r.Timeout, Confirm: func(s *fsadmin.Summary) error {
			if waited(); *yes {
				return nil
			}
			return a.Confirm(ctx, fmt.Sprintf("This permanently deletes file system %s with all its files, %v", name, settings.Size(s.Bytes)))
		}})
		if err != nil {
			return err
		}
		return a.Print(fsRemoval{name, s.Objects, s.Bytes}, func() error { return a.Line("file system %s removed, %v", name, settings.Size(s.Bytes)) })
	})
	c.RunE = func(c *cobra.Command, args []string) error {
		if !*yes && !a.Interactive() {
			return command.Usagef("fs rm needs confirmation: pass --yes when not running in a terminal")
		}
		return remove(c, args)
	}
	r.Add(a, c)
	return c
}
