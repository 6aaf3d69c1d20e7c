package admin

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"time"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/config"
	"blindpost/cmd/blindpost/internal/terminal"
	"blindpost/shared/settings"
	"blindpost/shared/standalone"
	"blindpost/shared/table/move"
)

const migrateAbout = `Copies the data of a relay from its data folder into a table of DynamoDB, or the other way, with
your credentials for AWS. Stop both relays first. The target has to be unused; the source stays.
At the end both sides are read again and compared. You can run it again: it copies what is missing,
and refuses a target that was used since.`

// RunMigrate is `blindpost migrate`.
func RunMigrate(ctx context.Context, e cli.Env, args []string) int {
	var s migrateSettings
	if err := cli.ParseFlags(s.flags(), args, e.Stdout, migrateAbout); err != nil {
		return cli.UsageStatus(e, "migrate", err)
	}
	if (s.to == "") == (s.from == "") {
		return cli.UsageStatus(e, "migrate", errors.New("give either --to-table or --from-table"))
	}
	v, err := config.ForRelay(e, s.config, s.own)
	if err != nil {
		return cli.UsageStatus(e, "migrate", err)
	}
	began := time.Now()
	_, _, interactive := terminal.Size(e.Stderr)
	bar := &progress{w: e.Stderr, terminal: interactive, now: time.Now, heard: began}
	m := standalone.Move{DataDir: settings.DataDir.Of(v), Now: func() time.Time { return began }, Progress: bar.show}
	var r move.Result
	switch m.Other, err = openTable(ctx, s.to+s.from, m.Now); {
	case err != nil:
	case s.to != "":
		r, err = m.Out(ctx)
	default:
		r, err = m.In(ctx)
	}
	bar.end()
	if err != nil {
		return cli.Fail(e, "migrate", err)
	}
	fmt.Fprintf(e.Stdout, "Copied %d items. Both sides have the same %d items, with the hash\n%x\n", r.Copied, r.Items, r.Hash)
	return 0
}

type migrateSettings struct {
	to, from, config string
	own              []string // flags that are passed on to the settings of the relay
}

func (s *migrateSettings) flags() *flag.FlagSet {
	f := cli.NewFlags("migrate")
	f.StringVar(&s.to, "to-table", "", "`name` of the table that gets the data: the output TableName of a stack")
	f.StringVar(&s.from, "from-table", "", "`name` of the table that has the data")
	f.StringVar(&s.config, "config", "", "YAML `file` with the settings of the relay")
	f.Func("data-dir", "`folder` of the relay's data", func(dir string) error { s.own = []string{"--data-dir", dir}; return nil })
	return f
}

// MigrateFlags are the flags of `blindpost migrate`.
func MigrateFlags() *flag.FlagSet { return new(migrateSettings).flags() }
