package admin

import (
	"context"

	"blindpost/shared/relay/admin"
)

// adminAdmit is `blindpost admin admit` for one id.
func adminAdmit(ctx context.Context, call adminCall) error {
	var done admin.Done
	if err := call.do(ctx, "admit", &done); err != nil {
		return err
	}
	err := report(call, done, printDone(""))
	if done.OutlastsSetting {
		call.note("%s is admitted for good, so removing it from the setting admitted will not shut it out. To do that, suspend or forget it.", done.ID)
	}
	return err
}
