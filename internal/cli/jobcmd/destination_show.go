package jobcmd

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/remote/destination"
)

// destinationLine is the --json output of foci destination ls and show for one destination.
type destinationLine struct {
	*destination.Destination
	SecretSet time.Time `json:"secret_set,omitzero"`
	Jobs      []string  `json:"jobs,omitempty"`
}

// allowed describes who may use the destination.
func (l destinationLine) allowed() string {
	all := []string{"administrators"}
	for _, user := range l.Users {
		all = append(all, "user "+user)
	}
	for _, bucket := range l.Buckets {
		all = append(all, "bucket "+bucket)
	}
	return strings.Join(all, ", ")
}

// rows returns the settings that are set.
func (l destinationLine) rows() [][]string {
	secret, ca, connects := "none", "", ""
	if !l.SecretSet.IsZero() {
		secret = "set " + command.FormatTime(l.SecretSet)
	}
	if l.CA != "" {
		ca = command.Plural(strings.Count(l.CA, "BEGIN CERTIFICATE"), "certificate")
	}
	if l.Stay {
		connects = "to the listed nodes only"
	}
	return slices.DeleteFunc([][]string{
		{"name", l.Name},
		{"kind", string(l.Kind)},
		{"address", l.Address},
		{"region", l.Region},
		{"addressing", string(l.Addressing)},
		{"subject", l.Subject},
		{"cluster", l.Cluster},
		{"connects", connects},
		{"ca", ca},
		{"secret", secret},
		{"allowed", l.allowed()},
		{"jobs", strings.Join(l.Jobs, ", ")},
		{"created", command.FormatTime(l.Created)},
	}, func(row []string) bool { return row[1] == "" })
}

func destinationList(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "ls",
		Short: "List the destinations",
		Long: `List the destinations, who may use them, and the jobs that use them.

  # Print a table
  foci destination ls
  # Print one JSON object per destination
  foci destination ls --json`,
	}
	return a.SessionCommand(c, func(c *cobra.Command, s *client.Session, _ []string) error {
		all, err := destination.NewStore(s).All(c.Context())
		if err != nil {
			return err
		}
		jobs, err := jobsByDestination(c.Context(), s)
		if err != nil {
			return err
		}
		var rows [][]string
		for _, d := range all {
			l := destinationLine{d, d.SecretSet(), jobs[d.Name]}
			rows = a.List(rows, l, []string{l.Name, string(l.Kind), l.Address, l.allowed(), cmp.Or(strings.Join(l.Jobs, ", "), "-")})
		}
		return a.Table("NAME KIND ADDRESS ~ALLOWED ~JOBS", rows)
	})
}

func destinationShow(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "show NAME",
		Short: "Show the settings of a destination",
		Long: `Show the settings of a destination, and the time at which its secret was stored. The secret itself
is never shown.

  # Show the destination offsite
  foci destination show offsite`,
		Args: destinationArgs(1, 1),
	}
	return a.SessionCommand(c, func(c *cobra.Command, s *client.Session, args []string) error {
		d, err := destination.NewStore(s).Get(c.Context(), args[0])
		if err != nil {
			return err
		}
		jobs, err := jobsByDestination(c.Context(), s)
		if err != nil {
			return err
		}
		l := destinationLine{d, d.SecretSet(), jobs[d.Name]}
		return a.Print(l, func() error { return a.Columns(l.rows()) })
	})
}
