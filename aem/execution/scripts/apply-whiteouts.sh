# Reads an image layer from stdin and removes what it hides in the current directory (OCI image specification 1.1,
# layer.md, "Whiteouts"), as well as directories that it replaces with files.

tar --list --quoting-style=escape --file=- | while IFS= read -r path; do
  # Undo tar's escapes. The final dot protects a trailing newline.
  case $path in *\\*) path=$(printf "./$(printf %s "$path" | sed 's/%/%%/g').") && path=${path%.} ;; esac
  name=${path##*/}
  directory=./${path%"$name"}
  case $name in
    .wh..wh..opq) [ ! -d "$directory" ] || find "$directory" -mindepth 1 -delete ;;
    .wh.*) rm -rf "$directory${name#.wh.}" ;;
    ?*) [ -h "$path" ] || [ ! -d "$path" ] || rm -rf "./$path" ;;
  esac
done
