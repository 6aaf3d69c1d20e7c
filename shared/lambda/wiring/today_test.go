package wiring_test

import (
	"encoding/json"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/shared/client/aelos"
	aelosdialect "blindpost/shared/dialect/aelos"
	"blindpost/shared/dialect/skald"
	"blindpost/shared/lambda/wiring"
)

func TestALiveViewDoesNotBlockTheAlert(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := openFleet(t, "BLINDPOST_ADMISSION=ask", "BLINDPOST_QUOTA=messages-per-day=5,basic:messages-per-day=30")
		key, phoneKey := newIdentity("agent"), newIdentity("phone")
		id := skald.Group(key.Namespace())
		f.control(wiring.Control, map[string]any{"do": "admit", "ids": []string{id}, "label": "basic"})
		device := f.agent(key)
		f.pair(device, phoneKey)
		phone := f.client(phoneKey, key.Namespace())
		for range 40 {
			time.Sleep(time.Second)
			device.message(phoneKey, "reading", true)
		}
		device.message(phoneKey, "alert", false)
		readings := 0
		for string(phone.read().GetMessage().GetCiphertext()) != "alert" {
			readings++
		}
		if readings < 30 || readings > 33 { // each further process may accept one more
			t.Errorf("%d readings have arrived, want 30 to 33", readings)
		}
		time.Sleep(time.Second)

		type usage struct {
			Messages int
			Spent    bool
		}
		type result struct{ Today struct{ Stored, Live usage } }
		wantUsage := func(what string, got result) {
			t.Helper()
			if got.Today.Stored != (usage{1, false}) || got.Today.Live != (usage{readings, true}) {
				t.Errorf("%s has %+v, want 1 stored message, and %d live ones that are spent", what, got, readings)
			}
		}
		for _, request := range []string{fmt.Sprintf(`{"do":"show","ids":[%q]}`, id), `{"do":"list"}`} {
			out, err := f.Stack.Invoke(wiring.Reader, []byte(request))
			must(t, err)
			var reply struct{ Results []result }
			must(t, json.Unmarshal(out, &reply))
			wantUsage(request, reply.Results[0])
		}
		out, err := json.Marshal(f.poll())
		must(t, err)
		var polled result
		must(t, json.Unmarshal(out, &polled))
		wantUsage("admin list", polled)
	})
}

func TestABoatHasTheDailyQuotaOfItsOrganisation(t *testing.T) {
	h := open(t, false, false, "BLINDPOST_AELOS_SECRET_ARN="+aelosARN, "BLINDPOST_QUOTA=fleet:messages-per-day=30")
	h.control(wiring.Control, map[string]any{"do": "admit", "ids": []string{"aelos/blue"}, "label": "fleet"})
	for organisation, wantToday := range map[string]bool{"blue": true, "red": false} {
		token, err := aelos.Mint([]byte(aelosSecret), aelos.BoatClaims(organisation, "boat", time.Now().Add(time.Hour)))
		must(t, err)
		line, _, err := aelos.Dial(t.Context(), h.URL()+aelosdialect.Path, aelos.DialOptions{Client: h.Client(), Base64: true})
		must(t, err)
		t.Cleanup(line.Abort)
		must(t, line.Send(t.Context(), aelos.NewBoat(aelos.BoatConfig{}).Hello(token)))
		id := "aelos/" + organisation + "/boat"
		h.eventually("the boat's connection", func() bool { return h.controlOne(wiring.Reader, "show", id).Connections == 1 })
		if got := h.controlOne(wiring.Reader, "show", id).Today; (got != nil) != wantToday {
			t.Errorf("show of %s has today = %+v, want one: %t", id, got, wantToday)
		}
	}
}
