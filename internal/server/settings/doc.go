// Package settings parses and validates foci.toml, the configuration file of a node. Call
// [Read], apply any flags, call [Node.Complete], and pass the result of [Node.Config] to package
// node. [Help] shows every setting. The package starts no goroutines of its own.
package settings
