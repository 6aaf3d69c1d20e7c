package admin

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"time"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/cli/escape"
	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/cmd/blindpost/internal/operator/config"
	"blindpost/shared/standalone"
	"blindpost/shared/table/move"
)

const migrateAbout = `Copies a relay's data from its data directory into a DynamoDB table, or back, with your AWS
credentials, and verifies the copy. Stop both relays first. The target must be unused; the source
is kept. A second run resumes an interrupted copy, and refuses a target that was used since.`

// RunMigrate is `blindpost migrate`.
func RunMigrate(ctx context.Context, e cli.Env, args []string) int {
	var s migrateSettings
	if err := cli.ParseFlags(s.flags(), args, e.Stdout, migrateAbout); err != nil {
		return cli.UsageStatus(e, "migrate", err)
	}
	if (s.to == "") == (s.from == "") {
		return cli.UsageStatus(e, "migrate", errors.New("give either --to-table or --from-table"))
	}
	folder, _, err := config.DataDir(e, s.config, s.dataDir)
	if err != nil {
		return cli.UsageStatus(e, "migrate", err)
	}
	began := time.Now()
	_, _, interactive := terminal.Size(e.Stderr)
	bar := &progress{w: e.Stderr, terminal: interactive, now: time.Now, updated: began}
	m := standalone.Move{DataDir: folder, Now: func() time.Time { return began }, Progress: bar.show}
	var r move.Result
	switch m.Other, err = openTable(ctx, s.to+s.from, m.Now); {
	case err != nil:
	case s.to != "":
		r, err = m.Out(ctx)
	default:
		r, err = m.In(ctx)
	}
	bar.end()
	if errors.Is(err, move.ErrInUse) {
		err = fmt.Errorf("%w. The target must be unused, such as a new stack or an empty folder", err)
	}
	if err == nil {
		err = s.report(e.Stdout, r)
	}
	if err != nil {
		return cli.Fail(e, "migrate", err)
	}
	fmt.Fprintln(e.Stderr, terminal.Fit(e.Stderr, "The settings were not copied. "+withoutSettings))
	return 0
}

func (s *migrateSettings) report(w io.Writer, r move.Result) error {
	hash := fmt.Sprintf("%x", r.Hash)
	if s.json {
		return escape.PrintJSON(w, map[string]any{"copied": r.Copied, "items": r.Items, "hash": hash})
	}
	_, err := fmt.Fprintf(w, "Copied %d items. Both sides have the same %d items, with the hash\n%s\n", r.Copied, r.Items, hash)
	return err
}

type migrateSettings struct {
	to, from, config, dataDir string
	json                      bool
}

func (s *migrateSettings) flags() *flag.FlagSet {
	f := cli.NewFlags("migrate")
	f.StringVar(&s.to, "to-table", "", "`name` of the target table: the stack's output TableName")
	f.StringVar(&s.from, "from-table", "", "`name` of the source table")
	f.StringVar(&s.config, "config", "", "YAML `file` with the settings of the relay")
	f.StringVar(&s.dataDir, "data-dir", "", "`folder` of the relay's data")
	f.BoolVar(&s.json, "json", false, "print one JSON object instead of lines")
	return f
}

// MigrateFlags are the flags of `blindpost migrate`.
func MigrateFlags() *flag.FlagSet { return new(migrateSettings).flags() }
