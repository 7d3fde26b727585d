package command

import (
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/transfer"
	"github.com/foci-store/foci/internal/server/contexts"
)

// These constants limit how long shell completion waits, and how many candidates it offers.
const (
	completionTimeout = 2 * time.Second
	maxCompletions    = 100
)

// CompleteKeys completes bucket names, and keys up to the next slash.
func (r *Remote) CompleteKeys(c *cobra.Command, _ []string, typed string) ([]string, cobra.ShellCompDirective) {
	r.Timeout = completionTimeout
	var found []string
	err := r.WithClient(c.Context(), func(ctx context.Context, cl *client.Client) error {
		ctx, cancel := context.WithTimeout(ctx, completionTimeout)
		defer cancel()
		var err error
		found, err = completionsFor(ctx, cl.Session(client.SessionOptions{}), typed)
		return err
	})
	if err != nil {
		return nil, cobra.ShellCompDirectiveError
	}
	return found, cobra.ShellCompDirectiveNoSpace | cobra.ShellCompDirectiveNoFileComp
}

// CompleteInput completes a key, and then the file to store.
func (r *Remote) CompleteInput(c *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
	if len(args) > 0 {
		return nil, cobra.ShellCompDirectiveDefault
	}
	return r.CompleteKeys(c, args, typed)
}

// CompletePlaces completes keys if the word starts with foci://, and local files otherwise.
func (r *Remote) CompletePlaces(c *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
	if !strings.HasPrefix(typed, transfer.Scheme) {
		return nil, cobra.ShellCompDirectiveDefault
	}
	return r.CompleteKeys(c, args, typed)
}

// completionsFor returns the buckets, or the keys and folders, that start with typed.
func completionsFor(ctx context.Context, s *client.Session, typed string) (found []string, err error) {
	scheme := typed[:len(typed)-len(WithoutScheme(typed))]
	bucket, key, inBucket := strings.Cut(WithoutScheme(typed), "/")
	if !inBucket {
		for b, err := range s.Buckets(ctx) {
			if err != nil {
				return nil, err
			}
			if strings.HasPrefix(b.Name, bucket) && len(found) < maxCompletions {
				found = append(found, scheme+b.Name+"/")
			}
		}
		return found, nil
	}
	for item, err := range s.List(ctx, bucket, client.ListOptions{Prefix: key, Delimiter: "/", Limit: maxCompletions}) {
		if err != nil {
			return nil, err
		}
		found = append(found, scheme+bucket+"/"+item.Key)
	}
	return found, nil
}

// CompleteContexts completes context names.
func (a *App) CompleteContexts(_ *cobra.Command, args []string, _ string) (names []string, _ cobra.ShellCompDirective) {
	if all, err := contexts.Load(a.Host()); err == nil && len(args) == 0 {
		for _, c := range all.Contexts {
			names = append(names, c.Name)
		}
	}
	return names, cobra.ShellCompDirectiveNoFileComp
}
