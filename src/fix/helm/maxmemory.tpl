
{{/* Redis' maxmemory as a share of a memory limit such as 2Gi. Without a limit it is 0mb, which means none. */}}
{{- define "NAME" -}}
{{- $limit := .limit | default 0 | toString -}}
{{- $unit := regexFind "[kKMGT]i?$" $limit -}}
{{- $bytes := dict "" 1 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 -}}
{{- div (mulf (trimSuffix $unit $limit) (get $bytes $unit) .share) 1048576 | printf "%dmb" -}}
{{- end }}
