// Package objmeta is what S3 knows of an object beside its content: its attributes, which are
// kept as the object's metadata, its ETag, and the conditions that depend on them. It has no
// state.
package objmeta
