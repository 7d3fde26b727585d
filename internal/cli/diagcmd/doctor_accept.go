package diagcmd

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/operate/doctor"
)

func acceptCommand(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "accept ID...",
		Short: "Accept a deliberate risk, so that it stops causing a warning",
		Long: `Accept the findings with the given IDs. foci doctor prints an ID for each finding that may be
deliberate. A fault, such as a failed disk, has no ID and cannot be accepted.

An accepted finding becomes a note, which changes no exit status and sends no alert. The warning
returns if the risk becomes worse. The command needs an administrator credential.

  # Accept a finding
  foci doctor accept 5c1f09ab`,
	}
	return a.RemoteCommand(c, func(c *cobra.Command, r *command.Remote, ids []string) error {
		return r.WithClient(c.Context(), func(ctx context.Context, cl *client.Client) error { return setAccepted(ctx, a, cl, ids, true) })
	})
}

func revokeCommand(a *command.App) *cobra.Command {
	var all bool
	c := &cobra.Command{
		Use:   "revoke [ID...]",
		Short: "Make an accepted risk cause a warning again",
		Long: `Undo foci doctor accept. foci doctor prints the IDs in its notes. The command needs an administrator
credential.

  # Get the warning about one finding back
  foci doctor revoke 5c1f09ab
  # Undo every foci doctor accept
  foci doctor revoke --all`,
	}
	c.Flags().BoolVar(&all, "all", false, "revoke all accepted risks, including those that have no finding at the moment")
	return a.RemoteCommand(c, func(c *cobra.Command, r *command.Remote, ids []string) error {
		if all == (len(ids) > 0) {
			return command.Usagef("give either the IDs of findings or --all")
		}
		return r.WithClient(c.Context(), func(ctx context.Context, cl *client.Client) error {
			return setAccepted(ctx, a, cl, ids, false)
		})
	})
}

// setAccepted accepts the present findings with the given IDs, or revokes their acceptance. It changes nothing if an ID
// is unknown. Without IDs, it applies to all accepted risks.
func setAccepted(ctx context.Context, a *command.App, cl *client.Client, ids []string, accept bool) error {
	if len(ids) == 0 {
		return changeRisks(ctx, cl, peer.Of(cl).Layout().AcceptedRisks, accept)
	}
	o, err := doctor.Observe(ctx, cl, doctor.Options{Probe: true})
	if err != nil {
		return err
	}
	d := o.Diagnose()
	present := slices.Concat(d.Findings, d.Notes)
	var chosen []doctor.Finding
	var risks []string
	for _, id := range ids {
		i := slices.IndexFunc(present, func(f doctor.Finding) bool { return f.ID != "" && strings.EqualFold(f.ID, id) })
		if i < 0 {
			return &foci.Error{
				Kind: foci.NotFound, Where: "finding " + foci.Clip(id), Msg: "no finding has this ID, so the risk may have ended or changed",
				Fix: "run foci doctor to see the present IDs",
			}
		}
		chosen, risks = append(chosen, present[i]), append(risks, present[i].RiskIDs()...)
	}
	if err := changeRisks(ctx, cl, risks, accept); err != nil {
		return err
	}
	verb := "revoked"
	if accept {
		verb = "accepted"
	}
	for _, f := range chosen {
		f.Accepted = accept
		f.SetSteps()
		if err := a.Print(f, func() error { return a.Line("%s: %s: %s: %s", verb, f.Kind, f.Thing, f.Why) }); err != nil {
			return err
		}
	}
	return nil
}

func changeRisks(ctx context.Context, cl *client.Client, risks []string, accept bool) error {
	change := &layout.RiskChange{Revoke: risks}
	if accept {
		change = &layout.RiskChange{Accept: risks}
	}
	return peer.Of(cl).ChangeSetting(ctx, &status.ChangeRequest{Risks: change, Why: command.Invocation()})
}
