package foci

import (
	"errors"
	"slices"
	"strings"
)

// IsTemporary reports whether the cause of err can end without a change of the request, for example when a node
// restarts or a running change finishes. It does not say that a retry is safe: a write that has failed with
// [OutcomeUnknown] may have taken effect.
func IsTemporary(err error) bool {
	switch KindOf(err) {
	case Busy, OutcomeUnknown, NoRoute, Unreachable, Stalled, StaleLayout, NotReady:
		return true
	case NoQuorum:
		replicas, _ := errors.AsType[Replicas](err)
		return len(replicas) == 0 || slices.ContainsFunc(replicas, mayRecover)
	}
	for ; err != nil; err = errors.Unwrap(err) {
		if e, ok := err.(*Error); ok && e.RetryAfter > 0 {
			return true
		}
	}
	return false
}

// mayRecover reports false if a replica has responded that it has no intact copy or denies access.
func mayRecover(r Replica) bool {
	return !slices.Contains([]Kind{Corrupt, Denied, NotFound, Gone}, KindOf(r.Err))
}

// Except returns nil if err has the given kind, and otherwise returns err. For example, Except(err, NotFound) treats the
// removal of a missing object as a success.
func Except(err error, kind Kind) error {
	if KindOf(err) == kind {
		return nil
	}
	return err
}

// FieldOf returns the outermost [Error.Field] in err's tree, or "" if no single field is at fault.
func FieldOf(err error) string {
	for _, e := range errorsIn(err) {
		if e.Field != "" {
			return e.Field
		}
	}
	return ""
}

// CommandOf returns the outermost [Error.Command] in err's tree, or "" if no remedy has a command.
func CommandOf(err error) string {
	for _, e := range errorsIn(err) {
		if e.Command != "" {
			return e.Command
		}
	}
	return ""
}

// WithoutCommand returns the text of err without the command of [CommandOf], for a front end that offers the remedy in
// its own way.
func WithoutCommand(err error) string {
	// A wrapper such as fmt.Errorf has copied the text of its cause, so the text cannot be formatted again.
	return strings.ReplaceAll(err.Error(), commandClause(CommandOf(err))+")", ")")
}

func commandClause(command string) string {
	if command == "" {
		return ""
	}
	return " with " + command
}

// errorsIn returns each [Error] in err's tree, in the order of [errors.As].
func errorsIn(err error) (all []*Error) {
	if e, ok := err.(*Error); ok {
		all = append(all, e)
	}
	switch err := err.(type) {
	case interface{ Unwrap() error }:
		all = append(all, errorsIn(err.Unwrap())...)
	case interface{ Unwrap() []error }:
		for _, cause := range err.Unwrap() {
			all = append(all, errorsIn(cause)...)
		}
	}
	return all
}
