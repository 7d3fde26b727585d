package diagcmd

import (
	"cmp"
	"context"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/bench"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/server/settings"
)

const benchS3Help = `Compare S3 with the Go client, by putting and getting objects of 1 KiB, 64 KiB and 4 MiB. Each row shows
both rates, their ratio, and the extra CPU time per S3 operation. --list, --large and --put select other
measurements.

The key pair comes from $AWS_ACCESS_KEY_ID and $AWS_SECRET_ACCESS_KEY, and needs write access to the
bucket foci-bench. The objects are removed afterwards, except those of --list, which the next run
reuses.

  # Compare S3 with the Go client
  foci bench s3
  # Measure listings of a million keys
  foci bench s3 --list 1000000 --concurrency 64
  # Measure one large multipart upload and its download
  foci bench s3 --large 5GiB
  # Overload the gateway with puts
  foci bench s3 --put 16MiB --concurrency 128
  # Report the medians of five runs against a remote gateway
  SSL_CERT_FILE=s3-ca.pem foci bench s3 --runs 5 --endpoint https://10.0.0.17:9000`

func benchS3Command(a *command.App) *cobra.Command {
	remote := command.Remote{TimeoutPerOperation: true}
	var o bench.S3Options
	var keys int64
	var large, put settings.Size
	c := &cobra.Command{
		Use:   "s3",
		Short: "Compare the performance of S3 and the Go client",
		Long:  benchS3Help,
		RunE: func(c *cobra.Command, _ []string) error {
			o.Network = a.Network
			o.AccessKey, o.SecretKey = os.Getenv("AWS_ACCESS_KEY_ID"), os.Getenv("AWS_SECRET_ACCESS_KEY")
			o.Endpoint = strings.TrimSuffix(cmp.Or(o.Endpoint, os.Getenv("AWS_ENDPOINT_URL"), "http://127.0.0.1:9000"), "/")
			switch {
			case o.AccessKey == "" || o.SecretKey == "":
				return command.Usagef("$AWS_ACCESS_KEY_ID and $AWS_SECRET_ACCESS_KEY are not set: set them to an S3 key pair, which foci user add creates")
			case o.Callers < 1 || o.Callers > 1024:
				return command.Usagef("--concurrency %d: want 1 to 1024", o.Callers)
			case put > 1<<30:
				return command.Usagef("--put %v: want at most 1GiB; use --large for larger objects", put)
			case put > 0 && o.Runs != 1:
				return command.Usagef("--put measures one run: omit --runs")
			}
			if err := validAll(&bench.AllOptions{Runs: o.Runs, Time: o.Time, Count: o.Count}); err != nil {
				return err
			}
			return remote.Session(c.Context(), a, func(s *client.Session) error {
				if put > 0 {
					return benchS3Puts(c.Context(), a, s, &o, int64(put))
				}
				return benchS3(c.Context(), a, s, &o, keys, int64(large))
			})
		},
	}
	f := c.Flags()
	f.StringVar(&o.Endpoint, "endpoint", "", "URL of a node that serves S3 (default $AWS_ENDPOINT_URL, else http://127.0.0.1:9000)")
	f.IntVar(&o.Callers, "concurrency", 16, "number of concurrent operations")
	f.IntVar(&o.Runs, "runs", 1, "number of runs; the reported figures are medians")
	command.DurationVar(f, &o.Time, "time", 8*time.Second, "maximum time for each load")
	f.Int64Var(&o.Count, "count", 0, "maximum number of operations for each load; 0 uses the load's default")
	f.Int64Var(&keys, "list", 0, "measure listings of this many keys")
	f.Var(&large, "large", "measure the upload and download of one object of this size")
	f.Var(&put, "put", "measure only S3 puts of this size")
	c.MarkFlagsMutuallyExclusive("list", "large", "put")
	remote.Add(a, c)
	return c
}

func benchS3(ctx context.Context, a *command.App, s *client.Session, o *bench.S3Options, keys, large int64) error {
	progress, finish := showStep(a)
	o.Progress = progress
	if keys > 0 {
		r, err := bench.S3Listing(ctx, s, keys, o)
		if finish(); err != nil {
			return err
		}
		return a.Print(r, func() error {
			return a.Table("KEYS KEYS/S PAGE-P50ms PAGE-P99ms FOLDERSms NODE-MiB-BEFORE NODE-MiB-AFTER", [][]string{{
				strconv.FormatInt(r.Keys, 10), formatFigure(r.Walk, 0), formatFigure(r.PageP50, 1), formatFigure(r.PageP99, 1), formatFigure(r.Folders, 1), mib(r.Before), mib(r.After),
			}})
		})
	}
	if large > 0 {
		r, err := bench.S3Large(ctx, s, large, o)
		if finish(); err != nil {
			return err
		}
		return a.Print(r, func() error {
			var rows [][]string
			for _, d := range r.Rows {
				rows = append(rows, []string{d.Op, settings.Size(r.Size).String(), formatFigure(d.Client/1e6, 0), formatFigure(d.S3/1e6, 0), formatFigure(d.Ratio, 2), mib(d.Resident)})
			}
			return a.Table("OP SIZE CLIENT-MB/S S3-MB/S RATIO NODE-MiB", rows)
		})
	}
	r, err := bench.S3(ctx, s, o)
	if finish(); err != nil {
		return err
	}
	return a.Print(r, func() error { return printS3Comparison(a, r.Rows) })
}

func benchS3Puts(ctx context.Context, a *command.App, s *client.Session, o *bench.S3Options, size int64) error {
	progress, finish := showStep(a)
	o.Progress = progress
	r, err := bench.S3Puts(ctx, s, size, o)
	if finish(); err != nil {
		return err
	}
	err = a.Print(r, func() error {
		return a.Table("SIZE CONCURRENCY STORED FAILED SLOWDOWNS MB/S P50ms P99ms", [][]string{{
			settings.Size(size).String(), strconv.Itoa(r.Concurrency), strconv.FormatInt(r.Count, 10), strconv.FormatInt(r.Errors, 10),
			strconv.FormatInt(r.SlowDowns, 10), formatFigure(r.Bytes/1e6, 1), formatFigure(r.P50/1e3, 0), formatFigure(r.P99/1e3, 0),
		}})
	})
	if err == nil && r.Errors > 0 {
		err = foci.Errorf(foci.Internal, "%d of %d puts failed; first error: %s", r.Errors, r.Count+r.Errors, r.FirstErr)
	}
	return err
}

func mib(bytes uint64) string { return formatFigure(float64(bytes)/(1<<20), 0) }

func printS3Comparison(a *command.App, all []bench.S3Comparison) error {
	var rows [][]string
	for i := range all {
		d := &all[i]
		rows = append(rows, []string{
			d.Op, settings.Size(d.Size).String(), formatFigure(d.Client.PerSecond, 0), formatFigure(d.S3.PerSecond, 0), formatFigure(d.Ratio, 2),
			formatFigure(d.Client.P50/1e3, 2), formatFigure(d.S3.P50/1e3, 2), formatFigure(d.Client.CPU, 0), formatFigure(d.S3.CPU, 0), formatFigure(d.ExtraCPU, 0),
		})
	}
	return a.Table("OP SIZE CLIENT/S S3/S RATIO P50ms S3-P50ms CPUµs S3-CPUµs EXTRA-CPUµs", rows)
}
