package invalid

var _ = missing
