package declare

import (
	"context"
	"encoding"
	"encoding/json"
	"fmt"
	"reflect"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/identity/account"
)

// Settings holds the settings of a request by their names in a declaration. A value is a string, a bool, an integer,
// a [time.Duration], an [encoding.TextMarshaler], nested Settings, or a slice or a map of such values. A secret is a
// string. The string "none" removes a secret or a nested setting.
type Settings = map[string]any

// Secret is a value of [Settings] that is always the secret itself, even if it is "none". An empty Secret removes the secret.
type Secret string

// Call says how [Collection.Perform] executes a request.
type Call struct {
	// Options must have a Timeout if the request creates or removes a bucket. Notify may be nil.
	Options
	// Why is the reason in the layout's history.
	Why string
	// DryRun validates the request, and changes nothing.
	DryRun bool
	// Version makes a change or a removal fail with Conflict unless it is empty or equals [Resource.Version].
	Version string
	// Confirm is called before an edit with risks is made, unless the options accept all risks. It accepts the risks by
	// returning nil. If Confirm is nil, such an edit fails with PreconditionFailed.
	Confirm func(Edit) error
	// Check, unless it is nil, can refuse a valid request. It runs again if another client changes the resource before the
	// request writes, so it can compare the resource with an earlier state.
	Check func() error
	// Administrators, unless it is nil, refuses a change that would leave the console without an administrator.
	Administrators *account.Administrators
}

// Perform builds a request and executes it. It returns the edit, which is empty if nothing differs. The edit of a
// valid request is also returned with an error. For the errors, see [Request.Execute].
func (k Collection) Perform(ctx context.Context, cl *client.Client, action, name string, s Settings, c Call) (Edit, error) {
	r, err := k.NewRequest(action, name, s)
	if err != nil {
		return Edit{}, err
	}
	return r.Perform(ctx, cl, c)
}

// Perform is like [Collection.Perform], for a caller that needs [Request.GeneratedSecret].
func (r *Request) Perform(ctx context.Context, cl *client.Client, c Call) (Edit, error) {
	if c.Notify == nil {
		c.Notify = func(string) {}
	}
	s := &performer{Call: c}
	err := r.Execute(ctx, cl, c.Why, c.Options, s)
	return s.edit, err
}

// performer implements [Supervisor] for a [Call].
type performer struct {
	Call
	edit Edit
}

func (s *performer) IsConditional() bool { return s.Version != "" }

func (s *performer) CheckVersion(version string) error {
	if s.IsConditional() && version != s.Version {
		return peer.ErrChanged
	}
	return nil
}

func (s *performer) Run(ctx context.Context, p *Plan) error {
	if len(p.Edits) > 0 {
		s.edit = p.Edits[0]
	}
	if s.Check != nil {
		if err := s.Check(); err != nil {
			return err
		}
	}
	if s.Administrators != nil && s.edit.Action == Change {
		if err := p.keepsAdministrator(ctx, s.Administrators, id{s.edit.Kind, s.edit.Name}); err != nil {
			return err
		}
	}
	if s.DryRun {
		return nil
	}
	if len(s.edit.Risks) > 0 && !s.AcceptRisks && s.Confirm != nil {
		if err := s.Confirm(s.edit); err != nil {
			return err
		}
		p.options.AcceptRisks = true
	}
	return p.Apply(ctx)
}

// asJSON converts the outermost level of a value of [Settings] to the form of decoded JSON.
func asJSON(v any) any {
	switch v := v.(type) {
	case json.Number:
		return v
	case time.Duration:
		return v.String()
	case encoding.TextMarshaler:
		text, _ := v.MarshalText() // The setting's parser refuses an empty text.
		return string(text)
	}
	switch r := reflect.ValueOf(v); {
	case r.Kind() == reflect.String:
		return r.String()
	case r.CanInt():
		return json.Number(fmt.Sprint(r.Int()))
	case r.CanUint():
		return json.Number(fmt.Sprint(r.Uint()))
	case r.Kind() == reflect.Slice:
		items := make([]any, r.Len())
		for i := range items {
			items[i] = r.Index(i).Interface()
		}
		return items
	case r.Kind() == reflect.Map:
		object := map[string]any{}
		for key, value := range r.Seq2() {
			object[key.String()] = value.Interface()
		}
		return object
	}
	return v
}
