package console

import (
	"errors"
	"net/http"
	"net/url"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/s3proto/iam"
)

// renderForm sends a page that has a form. refused is the reason why the submitted form was refused, or nil.
func (ui *renderer) renderForm(w http.ResponseWriter, r *http.Request, v view, refused error) error {
	if refused != nil {
		recordRefusal(r, refused)
		v.Status = describe(refused).Status
	}
	return ui.render(w, r, v)
}

// The special values of a form's field "version".
const (
	versionMissing = "missing" // The record did not exist when the form was shown.
	versionUnread  = "unread"  // The user may replace the record, but may not read it.
)

// versionField returns the value of the field "version" for a record that was read.
func versionField(v foci.Version) string {
	if v.IsZero() {
		return versionMissing
	}
	return v.String()
}

// sentVersion returns the version of the record that the user has seen.
func sentVersion(form url.Values) (foci.Version, error) {
	if form.Get("version") == versionMissing {
		return foci.Version{}, nil
	}
	v, err := foci.ParseVersion(form.Get("version"))
	if err != nil || v.IsZero() {
		return v, invalidf("the form does not include the version of the record; reload the page and try again")
	}
	return v, nil
}

// checkVersion fails unless a form was shown for the present version of a record.
func checkVersion(form url.Values, what string, present foci.Version) error {
	seen, err := sentVersion(form)
	if err == nil && seen != present {
		return errChanged(what, remedyReopen)
	}
	return err
}

// errChanged returns the error for a form whose record has changed since the form was shown.
func errChanged(what, remedy string) error {
	return foci.Errorf(foci.PreconditionFailed, "Nothing was changed, because someone else has changed %s since you opened this page. %s", what, remedy)
}

const (
	remedyReopen  = "Open the page again, and repeat your change."
	remedyReplace = "Compare your input with the stored value below. Save again to replace that value."
)

// sentText returns the text of a text area. Browsers send its line breaks as CRLF.
func sentText(form url.Values, field string) string {
	return string(iam.CleanText([]byte(form.Get(field))))
}

// nonEmptyLines returns the lines of a text without surrounding spaces.
func nonEmptyLines(text string) (all []string) {
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); line != "" {
			all = append(all, line)
		}
	}
	return all
}

// splitNames splits a list of names that are separated by commas or spaces.
func splitNames(text string) []string { return strings.Fields(strings.ReplaceAll(text, ",", " ")) }

// policyEditor is the state of a form that edits the text of a policy.
type policyEditor struct {
	Text    string
	Version string // Version is the value of the field "version".
	Err     error  // Err is the reason why the submitted form was refused, or nil.
	// Conflict reports whether someone else has changed the policy. Stored then holds that person's text, which is
	// empty after a removal.
	Conflict bool
	Stored   string
}

// keep replaces the stored text with the text of a refused form. The form gets the record's new version only if the
// page shows the conflict, so that the user cannot overwrite someone else's change without seeing it.
func (e *policyEditor) keep(form url.Values, refused error) {
	e.Stored, e.Text, e.Err = e.Text, sentText(form, "text"), refused
	e.Conflict = foci.KindOf(refused) == foci.PreconditionFailed && !errors.Is(refused, account.ErrLastAdministrator)
	if e.Conflict {
		e.Err = errChanged("the policy", remedyReplace)
	} else {
		e.Version = form.Get("version")
	}
}

// excerpt is the part of a line around the position of an error.
type excerpt struct{ Before, At, After string }

// Excerpt returns the text around the editor's error, or nil if the error has no position.
func (e policyEditor) Excerpt() *excerpt {
	const around, marked = 40, 20 // These are numbers of characters.
	p, ok := errors.AsType[iam.Problem](e.Err)
	lines := strings.Split(e.Text, "\n")
	if !ok || p.Line > len(lines) || lines[p.Line-1] == "" {
		return nil
	}
	line := []rune(lines[p.Line-1])
	part := func(from, to int) string { return string(line[min(max(from, 0), len(line)):min(to, len(line))]) }
	at := p.Column - 1
	return &excerpt{part(at-around, at), part(at, at+marked), part(at+marked, at+around)}
}

// listingLine is a line of a policy that is shown with line numbers.
type listingLine struct {
	Text   string
	Marked bool
}

// policyListing splits a text into lines, and marks the line with the given number, which counts from 1.
func policyListing(text string, marked int) (all []listingLine) {
	for line := range strings.Lines(text) {
		all = append(all, listingLine{strings.TrimRight(line, "\r\n"), len(all)+1 == marked})
	}
	return all
}

// tab is a link in a row of tabs.
type tab struct {
	Title, URL string
	Current    bool
}

// bucketTabs returns the tabs of a bucket's settings. current is the last element of the current page's path.
func bucketTabs(bucket, current string) (all []tab) {
	for _, t := range [][2]string{{"settings", "Settings"}, {"lifecycle", "Lifecycle rules"}, {"policy", "Policy"}, {"public", "Public access"}} {
		all = append(all, tab{t[1], link("/buckets/"+t[0], "bucket", bucket), t[0] == current})
	}
	return all
}

// userTabs returns the tabs of the section Users. current is the title of the current tab.
func userTabs(current string) []tab {
	all := []tab{
		{Title: "Users", URL: "/users"},
		{Title: "User groups", URL: "/users/groups"},
		{Title: "Policies", URL: "/users/policies"},
		{Title: "Roles", URL: "/users/roles"},
		{Title: "Providers", URL: "/users/providers"},
		{Title: "Explain", URL: "/users/explain"},
	}
	for i := range all {
		all[i].Current = all[i].Title == current
	}
	return all
}
