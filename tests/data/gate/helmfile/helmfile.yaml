repositories:
  - {name: dandydev, url: https://dandydeveloper.github.io/charts}
  - {name: example, url: https://charts.example.com}
releases:
  - name: site
    namespace: site
    chart: example/site
    version: 1.4.0
  - name: redis
    namespace: redis
    chart: dandydev/redis-ha
    version: 4.34.13
    values: [config/redis.yaml]
