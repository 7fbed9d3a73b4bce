#!/bin/sh
# The arguments are those of `lode`, unless the first one is a shell or a tool for health checks.
# The script has the name of MinIO's, because some compose files call it.
case ${1:-} in
    sh | bash | curl | mc | /*) exec "$@" ;;
esac
[ $# = 0 ] || exec lode "$@"

# Without a command, the folder is /data, or where Bitnami's image has it.
folder=/data
if cut -d ' ' -f 5 /proc/self/mountinfo | grep -qxE '/bitnami(/minio(/data)?)?'; then
    folder=/bitnami/minio/data
fi
folder=${MINIO_DATA_DIR:-$folder}
[ "${folder%/}" != /data ] || exec lode server /data
if [ -e /data/lode.sys ]; then
    echo "/data holds a store, so $folder is not used. To use it, give the command: server $folder" >&2
    exec lode server /data
fi
exec lode server "$folder"
