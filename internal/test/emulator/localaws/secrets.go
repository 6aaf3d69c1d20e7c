//go:build unix

package localaws

import (
	"encoding/json"
	"io"
	"net/http"
)

// maxSecretRequest is the largest request that is read.
const maxSecretRequest = 64 << 10

// secretsServer is the part of Secrets Manager (AWS JSON 1.1) that reads secrets, by their
// ARN.
type secretsServer map[string]string

var _ http.Handler = secretsServer(nil)

// ServeHTTP implements http.Handler.
func (s secretsServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var in struct {
		ID string `json:"SecretId"`
	}
	if r.Header.Get("X-Amz-Target") != "secretsmanager.GetSecretValue" ||
		json.NewDecoder(io.LimitReader(r.Body, maxSecretRequest)).Decode(&in) != nil {
		awsError(w, http.StatusBadRequest, "com.amazonaws.secretsmanager#InvalidRequestException")
		return
	}
	text, ok := s[in.ID]
	if !ok {
		awsError(w, http.StatusBadRequest, "com.amazonaws.secretsmanager#ResourceNotFoundException")
		return
	}
	w.Header().Set("Content-Type", "application/x-amz-json-1.1")
	_ = json.NewEncoder(w).Encode(map[string]string{"ARN": in.ID, "Name": in.ID, "SecretString": text})
}
