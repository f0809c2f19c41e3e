photos:
  redis:
    enabled: true
