// Package identity persists a node's identity and layout in the node's directory.
package identity
