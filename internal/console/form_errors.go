package console

import (
	"cmp"
	"errors"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/operate/declare"
)

// fieldError reports an invalid field of a form. The page shows the message at that field.
type fieldError struct {
	field string // field is the name of the input element.
	error
}

func (e *fieldError) Unwrap() error { return e.error }

// inField attributes an error to a field, unless the error is nil, already has a field, or is a failure of the cluster.
func inField(field string, err error) error {
	if _, has := errors.AsType[*fieldError](err); has || err == nil || field == "" || foci.KindOf(err) == foci.OutcomeUnknown {
		return err
	}
	if _, isSetting := errors.AsType[*declare.FieldError](err); !isSetting && describe(err).Status >= 500 {
		return err
	}
	return &fieldError{field, err}
}

// inFieldIfTaken attributes an error to a field if the error says that a new name is in use.
func inFieldIfTaken(field string, err error) error {
	if kind := foci.KindOf(err); kind == foci.PreconditionFailed || kind == foci.Conflict {
		return inField(field, err)
	}
	return err
}

// inSettingField attributes an error about a setting to the form field for that setting. The fields map gives the
// field of each setting, and its key "" stands for the resource as a whole. If a setting is not in the map, its field
// has the name of the setting, with hyphens.
func inSettingField(fields map[string]string, err error) error {
	refused, ok := errors.AsType[*declare.FieldError](err)
	if !ok {
		return err
	}
	setting := cmp.Or(refused.Field, foci.FieldOf(err))
	field, isRenamed := fields[setting]
	if !isRenamed {
		field = strings.ReplaceAll(setting, "_", "-")
	}
	if field != "" {
		return &fieldError{field, refused.Err}
	}
	return refused.Err
}

// formError is the reason why a form was refused, described for the viewer.
type formError struct {
	Field string // Field names the field to correct. It is empty if the error concerns no single field.
	Text  string
}

func (v *viewer) formError(err error) formError {
	var f formError
	if err == nil {
		return f
	}
	f.Field, f.Text = strings.ReplaceAll(foci.FieldOf(err), "_", "-"), v.errorText(err)
	if e, ok := errors.AsType[*fieldError](err); ok {
		f.Field = e.field
	}
	return f
}
