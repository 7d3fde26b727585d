package doctor

import (
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/remedy"
)

// correctKeyFile is the remedy for a key file that a running node cannot load again.
var correctKeyFile = do("correct the file before the node restarts; until then the node keeps the keys that it has loaded")

func (e *examination) authFiles(n *peer.NodeStatus) {
	if why := n.Node.AuthFileError; why != "" {
		e.add(KeyFileInvalid, nodeNamed(n.Name), "the node will not start again, because it cannot load a key or certificate file: "+why, correctKeyFile)
	}
}

// lockedOut returns the finding for a secret that the nodes cannot decrypt. The given remedy step replaces the secret.
func lockedOut(subject Subject, secret string, replace remedy.Step) Finding {
	return New(SecretLocked, subject, secret+" is encrypted with a cluster key that the nodes do not have",
		do("recover the secrets with the old key or the recovery key: see %v", see("foci help cluster-key recover")),
		do("if that key is lost, %v", replace))
}

// LockedOut returns the findings for S3 users whose secrets the nodes cannot decrypt.
func LockedOut(users []string) (found []Finding) {
	for _, name := range users {
		replace := do("issue a new secret with %v", run("foci user rotate-secret %s --only", word(name)))
		found = append(found, lockedOut(named("user", name), "the S3 secret", replace))
	}
	return found
}

// LockedOutDestinations returns the findings for destinations whose secrets the nodes cannot decrypt.
func LockedOutDestinations(names []string) (found []Finding) {
	for _, name := range names {
		replace := do("store the secret again with %v", run("foci destination set %s --secret FILE", name))
		found = append(found, lockedOut(named("destination", name), "the secret", replace))
	}
	return found
}

// LockedOutAccess returns the findings for named keys and OpenID providers whose secrets the nodes cannot decrypt.
func LockedOutAccess(accessKeys, providers []string) (found []Finding) {
	for _, access := range accessKeys {
		replace := do("replace the key with %v and %v", run("foci access-key rm USER NAME"), run("foci access-key add USER NAME"))
		found = append(found, lockedOut(named("access key", access), "a secret", replace))
	}
	for _, name := range providers {
		replace := do("store the secrets again with %v, or with --bearer-token", run("foci provider set %s --client-secret FILE", name))
		found = append(found, lockedOut(named("provider", name), "a secret", replace))
	}
	return found
}
