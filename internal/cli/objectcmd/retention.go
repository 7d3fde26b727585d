package objectcmd

import (
	"cmp"
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/bucketcmd"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cli/timearg"
	"github.com/foci-store/foci/internal/cli/transfer"
)

const retentionHelp = `Print the retention and the legal hold of one version of the object KEY (bucket/key). With --mode,
--until or --legal-hold, change them first. The bucket must have object lock; see foci bucket set.

A version cannot be deleted before its retention ends, or while it has a legal hold. A retention can
always be extended. A governance retention can be shortened, removed or given another mode only with
--bypass-governance. Nobody can shorten or remove a compliance retention. --bypass-governance and
--legal-hold off need an administrator credential.

TIME is for example "2030-12-26 14:05", 2030-12-26T14:05:09Z or "in 30 days". A time without a zone
is local, and a date alone means the start of that day.

  # Print the lock of the current version
  foci retention backups/db.dump
  # Protect the current version for 90 days
  foci retention backups/db.dump --mode compliance --until "in 90 days"
  # Put a legal hold on an earlier version
  foci retention backups/db.dump --version 01k9... --legal-hold on
  # Remove a governance retention
  foci retention backups/db.dump --mode none --bypass-governance`

// retentionChange is what the flags of foci retention ask for. Empty fields change nothing.
type retentionChange struct {
	mode, hold string
	until      time.Time
	bypass     bool
}

const noRetention = "none"

func retentionCommand(a *command.App) *cobra.Command {
	var change retentionChange
	c := &cobra.Command{
		Use:   "retention KEY",
		Short: "Print or change the retention and legal hold of a version",
		Long:  retentionHelp,
	}
	f := c.Flags()
	version := f.String("version", "", "select the version with this `ID` instead of the current one")
	f.StringVar(&change.mode, "mode", "", "retention `MODE`: governance, compliance, or none to remove the retention")
	f.String("until", "", "`TIME` at which the retention ends; without --mode, the version keeps its mode")
	f.StringVar(&change.hold, "legal-hold", "", "`STATE` of the legal hold: on or off")
	f.BoolVar(&change.bypass, bucketcmd.BypassFlag, false, "allow a governance retention to be shortened, removed or given another mode")
	return a.LongCommand(c, func(c *cobra.Command, r *command.Remote, args []string) error {
		name, err := command.ParseName(args[0])
		var id client.VersionID
		if err == nil && f.Changed("version") {
			id, err = client.ParseVersionID(*version)
		}
		if err := cmp.Or(command.Usage(err), change.parse(c)); err != nil {
			return err
		}
		return guardedSession(c.Context(), a, r, name, change.actions(), func(s *client.Session) error {
			return runRetention(c.Context(), a, s.With(client.SessionOptions{BypassGovernance: change.bypass}), name, id, &change)
		})
	})
}

// parse validates the flags and sets r.until.
func (r *retentionChange) parse(c *cobra.Command) (err error) {
	f := c.Flags()
	dated := f.Changed("until")
	if dated {
		text := f.Lookup("until").Value.String()
		if r.until, err = timearg.Parse(text, time.Now()); err != nil {
			return command.Usagef("--until %w", err)
		}
		if !r.until.After(time.Now()) {
			return command.Usagef("--until %q: %s is not in the future", text, command.FormatTime(r.until))
		}
	}
	switch {
	case f.Changed("legal-hold") && r.hold != "on" && r.hold != "off":
		return command.Usagef("--legal-hold %.40q: want on or off", r.hold)
	case f.Changed("mode") && r.mode != noRetention && !isRetentionMode(r.mode):
		return command.Usagef("--mode %.40q: want governance, compliance or none", r.mode)
	case r.mode == noRetention && dated:
		return command.Usagef("--mode none removes the retention, so it cannot be combined with --until")
	case isRetentionMode(r.mode) && !dated:
		return command.Usagef("--mode %s needs --until", r.mode)
	case r.bypass && r.mode == "" && !dated:
		return command.Usagef("--%s applies only to a change of the retention: give --mode or --until", bucketcmd.BypassFlag)
	}
	return nil
}

func isRetentionMode(text string) bool {
	return text == string(client.Governance) || text == string(client.Compliance)
}

// actions returns the policy actions of the change, or else those that read the lock.
func (r *retentionChange) actions() (all []transfer.Action) {
	if r.mode != "" || !r.until.IsZero() {
		all = append(all, transfer.PutObjectRetention)
	}
	if r.hold != "" {
		all = append(all, transfer.PutObjectLegalHold)
	}
	if r.bypass {
		all = append(all, transfer.BypassGovernance)
	}
	if all == nil {
		return []transfer.Action{transfer.GetObjectRetention, transfer.GetObjectLegalHold}
	}
	return all
}

// apply changes the retention first, so that a refused retention leaves the legal hold as it is.
func (r *retentionChange) apply(ctx context.Context, s *client.Session, n foci.Name, id client.VersionID) (err error) {
	switch {
	case r.mode == noRetention:
		err = s.SetRetention(ctx, n, id, "", time.Time{})
	case r.mode != "":
		err = s.SetRetention(ctx, n, id, client.RetentionMode(r.mode), r.until)
	case !r.until.IsZero():
		var old client.ObjectLock
		if old, err = s.ObjectLock(ctx, n, id); err != nil {
			return err
		}
		if old.Mode == "" {
			return command.Usagef("version %s has no retention, so --until needs --mode", id)
		}
		err = s.SetRetention(ctx, n, id, old.Mode, r.until)
	}
	if err != nil || r.hold == "" {
		return err
	}
	return s.SetLegalHold(ctx, n, id, r.hold == "on")
}

// retentionResult is the output of foci retention --json.
type retentionResult struct {
	Key         string               `json:"key"`
	VersionID   client.VersionID     `json:"version_id"`
	Mode        client.RetentionMode `json:"mode,omitempty"`
	RetainUntil time.Time            `json:"retain_until,omitzero"`
	LegalHold   bool                 `json:"legal_hold"`
}

func runRetention(ctx context.Context, a *command.App, s *client.Session, n foci.Name, id client.VersionID, change *retentionChange) error {
	v, err := s.StatVersion(ctx, n, id) // All later steps use this version, even if the object is replaced.
	switch {
	case err != nil:
		return err
	case s.Client().Bucket(n.Bucket).ObjectLock == nil:
		return &foci.Error{Kind: foci.Invalid, Where: "bucket " + n.Bucket, Msg: "the bucket has no object lock", Fix: "enable it with foci bucket set " + n.Bucket + " --object-lock"}
	case v.DeleteMarker:
		return &foci.Error{
			Kind: foci.NotFound, Where: command.Printable(n.String()), Msg: "version " + string(v.ID) + " is a delete marker, which has no lock",
			Fix: "list the versions with foci history, and select one with --version",
		}
	}
	if err := change.apply(ctx, s, n, v.ID); err != nil {
		return err
	}
	lock, err := s.ObjectLock(ctx, n, v.ID)
	if err != nil {
		return err
	}
	return a.Print(retentionResult{n.String(), v.ID, lock.Mode, lock.RetainUntil.UTC(), lock.LegalHold}, func() error {
		retention, hold := noRetention, "off"
		if lock.Mode != "" {
			retention = string(lock.Mode) + " until " + lock.RetainUntil.Local().Format("2006-01-02 15:04:05 -07:00")
			if lock.RetainUntil.Before(time.Now()) {
				retention += " (ended)"
			}
		}
		if lock.LegalHold {
			hold = "on"
		}
		return a.Columns([][]string{{"key", command.Printable(n.String())}, {"version-id", string(v.ID)}, {"retention", retention}, {"legal hold", hold}})
	})
}
