# An invented chart. Its keys follow no convention, so only its entry in the table of charts can name them.
pool:
  lines: []
  sizes: {}
  copies: 1
  watched: false
  checks:
    livenessProbe: {timeoutSeconds: 1}
