// Package objmeta handles the S3 attributes of an object, which are stored as its Foci metadata. It
// also derives ETags, compares object locks, and evaluates ranges and conditional headers. It has no state.
package objmeta
