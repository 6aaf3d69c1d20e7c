//go:build !noaws

package deploy

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/cloudformation/types"

	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/shared/settings"
)

// destroy is `blindpost aws destroy`. After confirmation it deletes the budget, the stack and the code bucket. The
// table with the relay's data is kept unless deleteTable is set.
func (t *target) destroy(ctx context.Context, deleteTable bool) error {
	d, err := t.findOurs(ctx)
	if err != nil {
		return err
	}
	if d == nil {
		return t.destroyLeftovers(ctx, deleteTable)
	}
	table, err := t.ownTable(ctx)
	if err != nil {
		return err
	}
	if table == "" && d.Settings[settings.TableInUse.Name] == "" { // a failed removal may already have detached the table
		table = d.output("TableName")
	}
	t.paragraph("This deletes %s, with its logs, any budget, and the bucket %s. The addresses of the relay and the web app are lost for good, "+
		"so every phone has to pair again.", t, t.bucket())
	if deleteTable && table != "" {
		t.paragraph("It also deletes the table %s, %s.", table, tableContents(d, table))
	}
	if lines := t.whatStays(ctx, d, table, deleteTable); lines != nil {
		t.paragraph("This stays:\n  %s", strings.Join(lines, "\n  "))
	}
	if err := t.ask("Destroy?"); err != nil {
		return err
	}
	// The budget is deleted first, because only the stack records that there is one.
	if err := t.deleteBudget(ctx, d.Settings[settings.BudgetEmail.Name] != ""); err != nil {
		return err
	}
	if err := t.deleteStack(ctx, d); err != nil {
		return err
	}
	if deleteTable && table != "" {
		if err := t.deleteTable(ctx, table); err != nil {
			return fmt.Errorf("the stack is deleted, but its table is not: %w\nRun the command again to delete the rest", err)
		}
	}
	if err := t.deleteBucket(ctx); err != nil {
		return err
	}
	t.printf("The stack is deleted.")
	return nil
}

// tableContents describes a table. With table-name, the stack's own table is not the one that has the relay's data.
func tableContents(d *deployed, table string) string {
	if inUse := d.Settings[settings.TableInUse.Name]; inUse != "" && inUse != table {
		return "which the relay does not use"
	}
	return "with all pairings and stored messages"
}

func (t *target) whatStays(ctx context.Context, d *deployed, table string, deleteTable bool) (lines []string) {
	if table != "" && !deleteTable {
		lines = append(lines, fmt.Sprintf("the table %s, unless you pass --delete-table, now or later", table))
	}
	other := d.Settings[settings.TableInUse.Name]
	if other != "" && other != table {
		lines = append(lines, fmt.Sprintf("the table %s, %s", other, tableContents(d, other)))
	}
	earlier, _ := t.keptTables(ctx) // only to mention them
	for _, name := range slices.DeleteFunc(earlier, func(name string) bool { return name == table || name == other }) {
		lines = append(lines, fmt.Sprintf("the table %s of an earlier stack, which a second `destroy --delete-table` deletes", name))
	}
	if d.SetsLoggingRole() && d.StackStatus != types.StackStatusRollbackComplete {
		lines = append(lines, "API Gateway's logging role, which is free and which other APIs may use")
	}
	return lines
}

// destroyLeftovers deletes what a removal has kept, or an interrupted command has left.
func (t *target) destroyLeftovers(ctx context.Context, deleteTables bool) error {
	hasBucket, err := t.hasBucket(ctx)
	if err != nil {
		return err
	}
	tables, err := t.keptTables(ctx)
	if err != nil && deleteTables {
		return err
	}
	if len(tables) > 0 && !deleteTables {
		t.paragraph("An earlier stack has left these tables, which --delete-table deletes:\n  %s", strings.Join(tables, "\n  "))
		tables = nil
	}
	var lines []string
	if hasBucket {
		lines = append(lines, "the bucket "+t.bucket()+" with the code")
	}
	for _, name := range tables {
		lines = append(lines, "the table "+name+", with all pairings and stored messages")
	}
	if lines == nil {
		return t.missing()
	}
	t.paragraph("%s. This deletes what an earlier one has left:\n  %s", terminal.Capital(t.missing().Error()), strings.Join(lines, "\n  "))
	if err := t.ask("Delete?"); err != nil {
		return err
	}
	for _, name := range tables {
		if err := t.deleteTable(ctx, name); err != nil {
			return err
		}
	}
	if err := t.deleteBudget(ctx, false); err != nil {
		return err
	}
	if err := t.deleteBucket(ctx); err != nil {
		return err
	}
	t.printf("It is deleted.")
	return nil
}
