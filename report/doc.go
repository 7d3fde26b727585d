// Package report declares the status reports of a Foci process: its backends, background tasks, links and
// transactions. Request the reports with [github.com/foci-store/foci/client.Client], whose package has an
// alias for each type.
//
// The JSON form of these types is both the status response of a node and the output of foci --json.
// A release may add fields, but never removes or renames a field. A field is zero in the report of a node
// whose release does not have the field.
package report
