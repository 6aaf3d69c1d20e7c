package costrun

import (
	"context"
	"math"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/internal/app/inbox"
	"blindpost/internal/aws/cost"
	"blindpost/internal/test/util/shortform"
)

const (
	picturesADay    = 20
	betweenPictures = 30 * time.Minute
	previewBytes    = 300
)

// Twenty pictures a day must add to the monthly AWS bill what docs/relay/aws-cost.md says, in USD.
func TestADayOfPictures(t *testing.T) {
	shortform.Skip(t)
	const documented = 0.30
	prices, err := cost.ListPrices()
	if err != nil {
		t.Fatal(err)
	}
	monthly := func(pictures int) float64 {
		bill, err := cost.NewBill(cost.Counts{Household: picturesDay(t, pictures)}, prices, 1)
		if err != nil {
			t.Fatal(err)
		}
		return bill.Total
	}
	if added := monthly(picturesADay) - monthly(0); math.Abs(added-documented) > 0.01 {
		t.Errorf("%d pictures a day add %.3f USD a month, and the manual says %.2f", picturesADay, added, documented)
	}
}

// picturesDay returns what a household takes during the hours in which it gets pictures of the largest size. Each rings
// all phones, and all of them are opened for it.
func picturesDay(t *testing.T, pictures int) (use cost.Use) {
	synctest.Test(t, func(t *testing.T) {
		s := open(t, maxAge, nil)
		h := s.newHousehold(0, nil)
		begin := time.Now()
		before := s.read()
		for n := range pictures {
			time.Sleep(time.Until(begin.Add(time.Minute + time.Duration(n)*betweenPictures)))
			for _, phone := range h.phones {
				h.sendToPhone(phone, inbox.MaxNotification, false)
				h.sendToPhone(phone, previewBytes, false)
				time.Sleep(20 * time.Second)
				ctx, closeApp := context.WithTimeout(t.Context(), 15*time.Second)
				_ = phone.Run(ctx) // the count below shows whether it has worked
				closeApp()
			}
		}
		time.Sleep(time.Until(begin.Add(picturesADay * betweenPictures)))
		use = s.read().since(before)
		if want := int64(2 * phones * pictures); h.stored.Load() != want {
			t.Errorf("%d of %d messages have come", h.stored.Load(), want)
		}
		h.end()
		time.Sleep(time.Minute)
	})
	return use
}
