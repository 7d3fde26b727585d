package bucketcmd

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/files"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/transport/auth"
)

func revocationCommand(a *command.App) *cobra.Command {
	return command.Group(&cobra.Command{
		Use:   "revocation",
		Short: "Revoke client credentials",
		Long: `A revocation makes all nodes refuse a client. The cluster stores the revocations, so they survive a
reinstallation. Any administrator can add a revocation, but only the cluster key lifts one.

If no administrator credential works, give the cluster key with --credential. It cannot be revoked.

  # Revoke the credentials of a stolen laptop
  foci revocation add laptop
  # Undo a mistake
  foci revocation lift laptop --key /var/lib/foci/cluster.key`,
	}, revocationAdd(a), revocationList(a), revocationLift(a))
}

// revocationLine is the JSON output of the subcommands for one entry. It has either a name or a serial number.
type revocationLine struct {
	Name     string    `json:"name,omitempty"`
	Serial   string    `json:"serial,omitempty"`
	Revoked  time.Time `json:"revoked,omitzero"`
	DenyFile string    `json:"deny_file,omitempty"` // DenyFile names the node whose file supplied the entry.
}

func newRevocationLine(entry string) revocationLine {
	if serial, ok := strings.CutPrefix(entry, "serial "); ok {
		return revocationLine{Serial: serial}
	}
	return revocationLine{Name: strings.TrimPrefix(entry, auth.NameEntry(""))}
}

func (l revocationLine) String() string {
	if l.Serial != "" {
		return "serial " + l.Serial
	}
	return l.Name
}

// revocationEntries returns the sorted entries for the arguments and the values of --serial.
func revocationEntries(names, serials []string) (entries []string, err error) {
	for _, name := range names {
		if strings.Contains(name, "/") { // The audit log spells a client as client/NAME.
			entries = append(entries, "name "+name)
		} else {
			entries = append(entries, auth.NameEntry(name))
		}
	}
	for _, serial := range serials {
		entries = append(entries, "serial "+serial)
	}
	if len(entries) == 0 {
		return nil, command.Usagef("give the name of a client, or --serial")
	}
	for i := range entries {
		if entries[i], err = auth.ParseEntry(entries[i]); err != nil {
			return nil, command.Usage(err)
		}
	}
	slices.Sort(entries)
	return slices.Compact(entries), nil
}

func printRevocations(a *command.App, verb string, entries []string) error {
	for _, entry := range entries {
		line := newRevocationLine(entry)
		if err := a.Print(line, func() error { return a.Line("%s: %s", verb, line) }); err != nil {
			return err
		}
	}
	return nil
}

func revocationAdd(a *command.App) *cobra.Command {
	var serials []string
	c := &cobra.Command{
		Use:   "add NAME...",
		Args:  cobra.ArbitraryArgs,
		Short: "Revoke all credentials that have a name",
		Long: `Revoke all present and future credentials that have the name, and their share links. The first line
of a credential file shows the name. An S3 user or a derived key pair of that name is refused too.
Open connections end within 5 seconds. The command also works on full disks.

Do not use --serial for a stolen credential, because a renewal changes the serial number.

  # Revoke the credentials of a stolen laptop
  foci revocation add laptop`,
	}
	c.Flags().StringArrayVar(&serials, "serial", nil, "revoke only the client certificate with this hexadecimal serial number; repeatable")
	return a.RemoteCommand(c, func(c *cobra.Command, r *command.Remote, names []string) error {
		entries, err := revocationEntries(names, serials)
		if err != nil {
			return err
		}
		return r.WithClient(c.Context(), func(ctx context.Context, cl *client.Client) error {
			p := peer.Of(cl)
			if err := p.ChangeRevocations(ctx, &status.RevocationRequest{Add: entries}, command.Invocation()); err != nil {
				return err
			}
			if slices.ContainsFunc(p.OwnEntries(), func(own string) bool { return slices.Contains(entries, own) }) {
				a.Message("this command's own credential is revoked; if a server created this credential as admin.credential, that server replaces the file, " +
					"and foci client-credential creates a credential with another name")
			}
			return printRevocations(a, "revoked", entries)
		})
	})
}

func revocationList(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "ls",
		Short: "List the revoked clients",
		Long: `List the revocations that the cluster stores. They include the clients in the nodes' deny files.

  # List the revocations
  foci revocation ls`,
	}
	return a.QueryCommand(c, func(_ context.Context, cl *client.Client) error {
		var rows [][]string
		for _, r := range peer.Of(cl).Layout().Revocations {
			line, source := newRevocationLine(r.Entry), "command"
			line.Revoked, line.DenyFile = r.Time, r.File
			if r.File != "" {
				source = "deny file of " + r.File
			}
			rows = a.List(rows, line, []string{line.String(), command.FormatTime(r.Time), source})
		}
		return a.Table("CLIENT REVOKED SOURCE", rows)
	})
}

func revocationLift(a *command.App) *cobra.Command {
	var serials []string
	var keyFile string
	c := &cobra.Command{
		Use:   "lift NAME... --key FILE",
		Args:  cobra.ArbitraryArgs,
		Short: "Accept a revoked client again",
		Long: `Lift a revocation. All unexpired credentials that have the name work again, including a stolen one,
so prefer a new credential with another name. Delete the client from the nodes' deny files first.

  # Undo a mistake
  foci revocation lift laptop --key /var/lib/foci/cluster.key
  # Do so without an administrator credential
  foci revocation lift admin --key cluster.key --credential cluster.key`,
	}
	c.Flags().StringVar(&keyFile, "key", "", "file with the cluster key")
	c.Flags().StringArrayVar(&serials, "serial", nil, "lift the revocation of this serial number; repeatable")
	return a.RemoteCommand(c, func(c *cobra.Command, r *command.Remote, names []string) error {
		entries, err := revocationEntries(names, serials)
		if err != nil {
			return err
		}
		if keyFile == "" {
			return command.Usagef("--key is missing: only the cluster key lifts a revocation, so give the file with that key")
		}
		key, err := auth.LoadKey(files.OS(), keyFile)
		if err != nil {
			return err
		}
		return r.WithClient(c.Context(), func(ctx context.Context, cl *client.Client) error {
			return liftRevocations(ctx, a, peer.Of(cl), key, entries)
		})
	})
}

func liftRevocations(ctx context.Context, a *command.App, p *peer.Peer, key auth.Key, entries []string) error {
	q := status.RevocationRequest{Lift: map[string][]byte{}}
	for _, entry := range entries {
		stored, ok := p.Layout().Revocations.Find(entry)
		if !ok {
			return &foci.Error{Kind: foci.NotFound, Where: newRevocationLine(entry).String(), Msg: "there is no such revocation", Fix: "see foci revocation ls"}
		}
		q.Lift[entry] = key.LiftProof(entry, stored.Time)
	}
	if err := p.ChangeRevocations(ctx, &q, command.Invocation()); err != nil {
		return err
	}
	if !p.Layout().HasOneNode() { // Only the node that served the request has checked its deny file.
		a.Message("the client is revoked again if the deny file of any node still names it")
	}
	return printRevocations(a, "lifted", entries)
}
