// Package invite gives the cluster key to a new machine in exchange for a secret that works once.
//
// A [Secret] is derived from the cluster key and from the identity of one running node. Creating a secret therefore
// needs the key but no request, and the node stores nothing until the secret is used. The identity includes the node's
// incarnation, so a restart invalidates all secrets. It is therefore enough for the [Host] to remember the used secrets
// in memory.
//
// The exchange uses the port on which the node accepts connections from other nodes:
//
//  1. The new machine sends a greeting and the public part of the secret, which ends with a tag.
//  2. The node sends one byte that says whether the tag is valid. Only a valid tag lets a peer start a TLS handshake.
//  3. Both sides run TLS 1.3. Each side derives both key pairs from the private part of the secret, and accepts no other
//     public key. The new machine thus verifies the cluster, and a recorded exchange stays unreadable if the secret leaks later.
//  4. The node sends the cluster's name and keys, or the reason for its refusal.
//
// The package has no goroutines. Host.mu is never held with another lock.
package invite
