package functions

// AppRoute is the route of the HTTP API that serves the web app. It takes every path, because a route cannot end in a
// slash and a greedy variable need not match an empty rest, as in /app/. functions/connect gives a request of this route
// to the app alone.
const AppRoute = "/{proxy+}"
