/**
 * The project in which a day is spent. Its programs are deterministic. `$MIDWAY` is a command that blocks until the test
 * has looked at the results or disturbed the grid.
 */
export const PROJECT: Readonly<Record<string, string>> = {
  '.gitignore': 'build/\nobj/\nckpt/\nout/\nscratch/\n*.pt\n*.log\n*.db*\nlocal.cfg\n',
  '.roostignore': '!.git\nscratch/\n',
  'local.cfg': 'private\n',
  rate: '1\n',
  'table.csv': 'start\n',
  'notes/plan.txt': 'plan\n',
  'src/value.c': 'int value(void) { return 1; }\n',
  'src/main.c': '#include <stdio.h>\nint value(void);\nint main(void) { printf("%d\\n", value()); }\n',
  Makefile: `obj/app: obj/main.o obj/value.o
\tcc -o $@ $^
obj/%.o: src/%.c | obj
\tcc -c -o $@ $<
obj:
\tmkdir obj
clean:
\trm -rf obj
`,
  'CMakeLists.txt':
    'cmake_minimum_required(VERSION 3.13)\nproject(app C)\nadd_executable(app src/main.c src/value.c)\n',
  // Trains up to an epoch, continues after an interruption, and keeps the last two checkpoints.
  'train.sh': `mkdir -p ckpt
epoch=$(cat ckpt/latest 2>/dev/null || echo 0)
touch ckpt/running
while [ "$epoch" -lt "$1" ]; do
  epoch=$((epoch + 1))
  [ "$epoch" != "$1" ] || $MIDWAY
  echo "$epoch" >ckpt/next && mv ckpt/next "ckpt/epoch-$epoch"
  ln -sf "epoch-$epoch" ckpt/latest
  rm -f "ckpt/epoch-$((epoch - 2))"
  echo "epoch $epoch at rate $(cat rate)" | tee -a train.log
done
cksum train.log >model.pt
rm ckpt/running
`,
  // Stops midway in a transaction that has already spilled to disk.
  'record.sh': `sqlite3 "$1.db" <<END
pragma journal_mode = $1;
pragma cache_size = 2;
create table if not exists runs (rate, note);
begin;
insert into runs select $(cat rate), printf('%0500d', value) from generate_series(1, $2);
.system $MIDWAY
commit;
pragma integrity_check;
select count(*), sum(rate) from runs;
END
`,
  // Writes incompressible bytes: noise.py SEED BYTES [FILES]
  'noise.py': `import os, random, sys
seed, size, *files = map(int, sys.argv[1:])
random.seed(seed)
if not files:
    sys.stdout.buffer.write(random.randbytes(size))
for index in range(sum(files)):
    os.makedirs(f"out/{index % 3}", exist_ok=True)
    with open(f"out/{index % 3}/part {index}", "wb") as file:
        file.write(random.randbytes(size // files[0]))
`,
}

/** Each `@` becomes a number. */
export const SOURCE_EDIT = 'echo @ >rate; echo "int value(void) { return @; }" >src/value.c'

/** The files whose contents differ between two local runs, so that only their presence is compared. */
export const UNREPEATABLE = /\/CMake(Output\.log|ConfigureLog\.yaml)$|\.db-(journal|wal|shm)$/
