package openid

import (
	"regexp"
	"slices"

	"github.com/foci-store/foci"
)

// gitHubIssuer signs the tokens of all repositories on GitHub, for any audience that a workflow requests.
const gitHubIssuer = "https://token.actions.githubusercontent.com"

// gitHubOwner matches the conditions that only the repositories of one owner or enterprise can meet. A wildcard must
// follow the end of the owner's name, because acme* also matches acme-evil. The claims job_workflow_ref and actor do not
// count, because any repository can call a public workflow, or react to a person's comment.
var gitHubOwner = regexp.MustCompile(`^(` +
	`(repository_id|repository_owner_id|repository_owner|enterprise_id|enterprise)=[^*]+$|` +
	`(repository=|workflow_ref=|sub=repo:)[^/*]+/|` +
	`sub=(repository_id|repository_owner_id|repository_owner):[^:*]+(:|$))`)

// checkGitHubOwner refuses a new rule that would give its role to the workflows of strangers. A stored rule passes, so
// that it does not prevent other changes, such as a block or the removal of another rule.
func (p *Provider) checkGitHubOwner(r Rule) error {
	namesOwner := func(m Match) bool { return gitHubOwner.MatchString(m.String()) }
	if p.Issuer != gitHubIssuer || r.ID != "" || slices.ContainsFunc(r.Claims, namesOwner) {
		return nil
	}
	return p.fail(foci.Invalid, "the rule for the role "+r.Role+" names no repository or owner, so anyone on GitHub could meet it",
		"add a condition on repository_id or repository_owner_id")
}
