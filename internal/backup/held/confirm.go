package held

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/restoring"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/identity/apitoken"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/remote/job"
)

// reason is recorded in the history of the layout.
const reason = "foci confirm-restore"

// Action is what a confirmation does with an item.
type Action string

// The actions.
const (
	SwitchOn Action = "switch on"
	Skip     Action = "skip"   // The item stays held.
	Revoke   Action = "revoke" // The item is discarded. A user or a user group stays disabled, and a job stays paused.
)

// Choice says which items a confirmation does not switch on.
type Choice struct {
	// Skip and Revoke hold kinds, and items in the form KIND/NAME. An item takes precedence over a kind.
	Skip, Revoke []string
	// OriginalGone declares that the original cluster will never run again. Without it, a trial stays a trial, and its
	// jobs are skipped.
	OriginalGone bool
	// ResumeJob resumes a job. If it is nil, the jobs are skipped.
	ResumeJob func(ctx context.Context, name string) error
	// OldKey is called with the content of the [ClusterKey] item. If it is nil, that item is skipped.
	OldKey func(ctx context.Context, content []byte, isTrusted bool) error
}

// Step is an item with its action.
type Step struct {
	Item
	Action Action `json:"action"`
}

// Plan returns the steps of a confirmation. It fails if a restore is running, or if the choice names an unknown item,
// because an item whose name is misspelled in Choice.Revoke would be switched on instead of revoked.
func Plan(ctx context.Context, s *client.Session, c Choice) (steps []Step, err error) {
	if err := restoring.Refuse(ctx, s); err != nil {
		return nil, err
	}
	items, err := List(ctx, s)
	if err != nil {
		return nil, err
	}
	for _, name := range slices.Concat(c.Skip, c.Revoke) {
		if err := c.check(ctx, s, name, items); err != nil {
			return nil, err
		}
	}
	staysTrial := !c.OriginalGone && slices.ContainsFunc(items, func(it Item) bool { return it.Kind == Takeover })
	for _, it := range items {
		action := c.action(it)
		if staysTrial && action == SwitchOn && (it.Kind == Takeover || it.Kind == Job) {
			action = Skip
		}
		steps = append(steps, Step{it, action})
	}
	return steps, nil
}

func (c *Choice) check(ctx context.Context, s *client.Session, name string, items []Item) error {
	where := "item " + foci.Clip(name)
	if slices.Contains(c.Skip, name) && slices.Contains(c.Revoke, name) {
		return &foci.Error{Kind: foci.Invalid, Where: where, Msg: "it cannot be both skipped and revoked", Fix: "name it only once"}
	}
	if name == string(Takeover) || name == takeover.String() {
		switch {
		case slices.Contains(c.Revoke, name):
			return &foci.Error{Kind: foci.Invalid, Where: where, Msg: "it cannot be revoked", Fix: "to keep the cluster a trial, leave out --original-gone"}
		case c.OriginalGone:
			return &foci.Error{Kind: foci.Invalid, Where: where, Msg: "it cannot be skipped if the original cluster is gone", Fix: "leave out --skip or --original-gone"}
		}
	}
	if slices.Contains(Kinds, Kind(name)) || slices.ContainsFunc(items, func(it Item) bool { return it.String() == name }) {
		return nil
	}
	if slices.Contains(c.Revoke, name) && foci.ValidateKey(name) == nil { // An interrupted run may have revoked the item.
		if _, err := s.Stat(ctx, revokedMarker(name)); foci.KindOf(err) != foci.NotFound {
			return err
		}
	}
	return &foci.Error{
		Kind: foci.NotFound, Where: where, Msg: "no such item waits for a confirmation, so nothing was changed",
		Fix: "list the items with foci confirm-restore --dry-run",
	}
}

// revokedMarker names the empty record that marks an item as revoked.
func revokedMarker(item string) foci.Name { return reserved.Name(Prefix+"revoked/", item) }

func (c *Choice) action(it Item) Action {
	for _, name := range []string{it.String(), string(it.Kind)} {
		switch {
		case slices.Contains(c.Revoke, name) && (it.Kind != ClusterKey || c.OldKey != nil):
			return Revoke
		case slices.Contains(c.Skip, name):
			return Skip
		}
	}
	if it.Kind == Job && c.ResumeJob == nil || it.Kind == ClusterKey && c.OldKey == nil {
		return Skip
	}
	return SwitchOn
}

// Confirm plans and applies a confirmation.
func Confirm(ctx context.Context, s *client.Session, c Choice) error {
	steps, err := Plan(ctx, s, c)
	if err != nil {
		return err
	}
	return Apply(ctx, s, c, steps)
}

// Apply performs the result of [Plan]. It revokes first, and switches nothing on unless all revocations have succeeded. An
// item that cannot be switched on stays held, and Apply continues with the others.
func Apply(ctx context.Context, s *client.Session, c Choice, steps []Step) error {
	var failures []error
	for _, action := range []Action{Revoke, SwitchOn} {
		for _, step := range steps {
			if step.Action != action {
				continue
			}
			err := c.apply(ctx, s, &step)
			if err == nil {
				continue
			}
			failures = append(failures, fmt.Errorf("%v is still off: %w", step.Item, err))
			if action == Revoke || ctx.Err() != nil {
				return errors.Join(failures...)
			}
		}
	}
	for it, err := range all(ctx, s) {
		if err == nil && it.Effect == "" {
			err = discard(ctx, s, &it, nil)
		}
		if err != nil {
			return errors.Join(append(failures, err)...)
		}
	}
	return errors.Join(failures...)
}

func (c *Choice) apply(ctx context.Context, s *client.Session, step *Step) (err error) {
	it := &step.Item
	switch {
	case step.Action == Revoke:
		err = write(ctx, s, revokedMarker(it.String()), Record{}, client.PutOptions{})
		if err == nil {
			err = c.revoke(ctx, s, it)
		}
	case it.Kind == Takeover:
		return job.Store{Session: s}.EndTrial(ctx)
	case it.Kind == ObjectACLs:
		return discard(ctx, s, it, func(content []byte) error { return grantObjectACL(ctx, s, it.Name, content) })
	default:
		err = c.switchOn(ctx, s, it)
	}
	if err != nil {
		return err
	}
	return discard(ctx, s, it, nil)
}

func (c *Choice) switchOn(ctx context.Context, s *client.Session, it *Item) error {
	users := account.Users{Session: s}
	switch it.Kind {
	case User:
		return users.Release(ctx, it.Name, false)
	case UserGroup:
		return account.UserGroups{Session: s}.Release(ctx, it.Name, false)
	case Secret:
		return users.AdoptSecret(ctx, it.Name, it.record.Data)
	case ClusterKey:
		return c.OldKey(ctx, it.record.Data, true)
	case Job:
		return c.ResumeJob(ctx, it.Name)
	case SnapshotSchedule:
		return startSchedule(ctx, s, it)
	case Token:
		var t apitoken.Token
		if err := json.Unmarshal(it.record.Data, &t); err != nil {
			return err
		}
		return apitoken.Store{Session: s}.Restore(ctx, t)
	case Export:
		var e client.Export
		if err := json.Unmarshal(it.record.Data, &e); err != nil {
			return err
		}
		o := client.ExportOptions{Directory: e.Directory, FileSystemID: e.FileSystemID, KeepSettings: true, Why: reason}
		return s.Client().AddExport(ctx, it.Name, e.FileSystem, e.UID, e.GID, o)
	}
	// The bucket may have been replaced while the administrator was reading the plan.
	if effect, err := (&inspector{s: s}).effect(ctx, it); effect == "" {
		return err
	}
	err := write(ctx, s, place(it.Kind, it.Name), it.record, client.PutOptions{IfAbsent: it.standIn.IsZero(), IfVersion: it.standIn})
	if err == nil && it.Kind == Lifecycle {
		return job.Store{Session: s}.SetLifecycle(ctx, true)
	}
	return err
}

func (c *Choice) revoke(ctx context.Context, s *client.Session, it *Item) error {
	switch it.Kind {
	case User:
		return account.Users{Session: s}.Release(ctx, it.Name, true)
	case UserGroup:
		return account.UserGroups{Session: s}.Release(ctx, it.Name, true)
	case ClusterKey:
		return c.OldKey(ctx, it.record.Data, false)
	case Provider:
		return account.Users{Session: s}.RemoveKeysOfProvider(ctx, it.Name)
	case Export: // The export's settings would look like an empty bucket.
		return foci.Except(s.Client().RemoveBucket(ctx, it.Name, client.BucketOptions{Why: reason}), foci.NotFound)
	}
	return nil
}

// discard removes the held records of an item. If the use function is not nil, discard first calls it with the content
// of each object's record.
func discard(ctx context.Context, s *client.Session, it *Item, use func(content []byte) error) error {
	if it.Kind != ObjectACLs {
		_, err := s.Remove(ctx, Name(it.Kind, it.Name))
		return err
	}
	for listed, err := range s.List(ctx, reserved.Bucket, client.ListOptions{Prefix: Name(it.Kind, it.Name).Key + "/"}) {
		n := reserved.Name("", listed.Key)
		if err == nil && use != nil {
			var r Record
			if r, _, err = Read(ctx, s, n); r.Data != nil && err == nil {
				err = use(r.Data)
			}
		}
		if err == nil {
			_, err = s.Remove(ctx, n)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
