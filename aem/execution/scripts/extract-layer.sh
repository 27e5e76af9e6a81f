# Extracts an image layer from stdin. Skips /dev: a unit has its own, and creating devices needs privileges. The --no-
# same options stop tar from restoring owners and modes if it is root of a user namespace.

# As root of a user namespace, tar assumes that it may write to read-only directories, but it has no capabilities here.
# In a nested namespace it is an ordinary user, and keeps them writable while it fills them.
as_user=
[ "$(id -u)" = 0 ] && unshare --user true 2>/dev/null && as_user='unshare --user'
$as_user tar --extract --file=- --no-same-owner --no-same-permissions --delay-directory-restore --exclude='.wh.*' --anchored --exclude='dev/*' --exclude='./dev/*' || exit
# tar stops at the end-of-archive marker, but checksums cover the padding too.
cat >/dev/null
# The next layer must be able to change read-only directories, such as /usr/bin in Red Hat images.
find . -type d ! -perm -700 -exec chmod u+rwx {} ';'
