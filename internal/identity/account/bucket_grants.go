package account

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/remote/destination"
)

// Grants lists, for each bucket name, the users, roles, identity policies and destinations that mention the name. These
// records outlive a bucket, so they also apply to the next bucket of that name. Grants omits wildcard patterns.
type Grants map[string][]string

var bucketARN = regexp.MustCompile(`arn:aws:s3:::([^"/]+)`)

// ReadGrants reads all users, roles, identity policies and destinations.
func ReadGrants(ctx context.Context, s *client.Session) (Grants, error) {
	g := Grants{}
	for u, err := range (Users{Session: s}).All(ctx) {
		if err != nil {
			return nil, err
		}
		g.addRights("user "+u.Name, u.Rights)
	}
	roles, err := Roles{Session: s}.All(ctx)
	if err != nil {
		return nil, err
	}
	for _, r := range roles {
		g.addRights("role "+r.Name, r.Rights)
	}
	policies, err := Policies{Session: s}.All(ctx)
	if err != nil {
		return nil, err
	}
	for _, p := range policies {
		for _, match := range bucketARN.FindAllStringSubmatch(p.Text, -1) {
			g.add("policy "+p.Name, match[1])
		}
	}
	destinations, err := destination.NewStore(s).All(ctx)
	for _, d := range destinations {
		g.add("destination "+d.Name, d.Buckets...)
	}
	return g, err
}

func (g Grants) addRights(holder, text string) {
	r, _ := rights.Parse(text) // Invalid rights grant nothing.
	g.add(holder, r.Named()...)
}

func (g Grants) add(holder string, buckets ...string) {
	for _, name := range buckets {
		if all := g[name]; len(all) == 0 || all[len(all)-1] != holder {
			g[name] = append(all, holder)
		}
	}
}

// Warning returns the warning for a bucket that is being created or removed, or "" if its name has no grants.
func (g Grants) Warning(bucket string) string {
	const shown = 10
	holders := g[bucket]
	if len(holders) == 0 {
		return ""
	}
	if len(holders) > shown {
		holders = append(slices.Clone(holders[:shown]), fmt.Sprintf("%d more", len(holders)-shown))
	}
	return fmt.Sprintf("grants apply to every bucket named %s, whoever creates it; check that these are intended: %s", bucket, strings.Join(holders, ", "))
}
