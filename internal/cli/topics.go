package cli

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/server/settings"
)

const connectionTopic = "connection"

// helpTopics returns the pages of foci help that describe no single command. cobra treats a command
// that cannot run as a topic.
func helpTopics() []*cobra.Command {
	connection := &cobra.Command{Use: connectionTopic, Short: "The flags that choose a cluster and connect to it", Long: connectionHelp}
	connection.Flags().AddFlagSet(connectionFlags())
	return []*cobra.Command{
		connection,
		{Use: "fstab", Short: "The options of a mount in /etc/fstab", Long: fstabHelp},
		{Use: "init-file", Short: "The file that lists the nodes for foci init", Long: nodesFileHelp},
		{Use: "patterns", Short: "The patterns of --include and --exclude", Long: patternsHelp},
		{Use: "settings", Short: "The settings of a node in foci.toml", Long: settings.Help},
		{Use: "times", Short: "The times that --at accepts", Long: timesHelp},
	}
}

// connectionFlags returns the flags that choose a cluster and control how a command talks to it.
func connectionFlags() *pflag.FlagSet {
	var c cobra.Command
	new(command.Remote).Add(&command.App{}, &c)
	return c.Flags()
}

const connectionHelp = `Every command that connects to a cluster has these flags. You rarely need them, because foci serve,
foci up and foci context add save a context with the nodes and the credential. A flag overrides its
environment variable, and both override the context.

In commands that can run for a long time, such as foci cp, --timeout always limits each operation. The
help of such a command lists the flag.`

const fstabHelp = `To mount a file system at boot, use the type foci in /etc/fstab:

  home /mnt/home foci _netdev,foci_context=prod,allow_other 0 0

The options are ro, allow_other, noexec, allow_suid, allow_dev and foci_context, which names a context.
Without allow_suid and allow_dev, the mount has nosuid and nodev.

These flags of foci mount are options too, with underscores: attr_timeout, max_stale, cache_size,
max_dirty, write_back, snapshot, metrics, metrics_token, log, remote, cluster, credential, tables, sniff,
timeout, stall, resends, forward, disk_cache, disk_cache_size and disk_cache_encrypted.`

const nodesFileHelp = `foci init --nodes reads a TOML file with one [[node]] for each node, and one [[node.backend]] for
each disk:

  cluster = "home"
  replicas = 5                    # default: 3, or as many as the erasure code needs
  erasure = "4+2"                 # erasure code of new buckets; default: none

  [[node]]
  name = "a"
  addr = ["10.0.0.17:1025:2-0"]   # one address for each network
  [[node.backend]]
  dir = "/srv/foci/a"
  limit = "2TB"                   # default: the whole disk

For manual placement, give every backend a line such as group = 1, and optionally a weight. Each default
group stores one replica of the users, the settings and every bucket that names no groups of its own.
In a cluster of up to five groups, all groups are default groups. A larger cluster gets three default
groups, and keeps the others for erasure coding. To choose yourself, add a line such as
default_groups = [1, 2, 3, 4, 5] below the cluster's name.`

const patternsHelp = `In foci cp, sync, ls and rm, --include and --exclude select files by their path below the named folder
or prefix. A file is selected if it matches no --exclude and, if there is an --include, at least one
--include. The order of the flags does not matter.

  '*.log'         a pattern without a slash matches a name at any depth
  'logs/*.gz'     a pattern with a slash matches from the top, and so does '/README'
  'logs/**/*.gz'  ** matches any number of folders, but * and ? do not match a slash
  '*.{jpg,png}'   braces list alternatives, and [a-z] matches one character of a range

A pattern that matches a folder also matches everything in the folder. Quote patterns, so that the
shell does not expand them.`

const timesHelp = `--at selects the state at an earlier time. These are examples of its value:

  "2026-12-26 14:05"    a time without a zone is local
  2026-12-26            a date alone means the start of that day
  2026-12-26T14:05:09Z  RFC 3339
  "2h ago", yesterday   relative to now
  @1798293909           seconds since 1970

A time with seconds includes that whole second, so the time that a listing shows for a version selects
that version. A version ID stands for the exact time at which that version was written. foci sync --at
--dry-run names the newest change that the time includes.

A key whose history does not reach back that far is an error. foci sync --at neither copies nor removes
such a key. In foci cp and foci sync, the source may equal the target. That restores the objects in
place, and keeps the newer versions.`
