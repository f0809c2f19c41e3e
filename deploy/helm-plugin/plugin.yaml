# Makes `plimsoll fix` a post-renderer of Helm 4 (docs/fix.md). `plimsoll` has to be on the PATH.
apiVersion: v1
type: postrenderer/v1
name: plimsoll
version: 0.13.0
runtime: subprocess
runtimeConfig:
  platformCommand:
    - command: plimsoll
      args: [fix, "-"]
