# Runs under both Slurm and roost, which must print the same. Lines that start with `id` name the job numbers.
export SBATCH_ACCOUNT=roost
await() {
  local deadline=$((SECONDS + 60))
  until eval "$1"; do
    ((SECONDS < deadline)) || { echo "timed out: $1"; return; }
    sleep 0.3
  done
}
show() { echo "\$ $*"; "$@"; echo "status $?"; }
submit() {
  local name=$1 reply
  shift
  reply=$(sbatch -J "$name" --mem=100 "$@") || exit
  printf -v "$name" %s "${reply##* }"
  printf 'id %s %s\n%s\n' "$name" "${!name}" "$reply"
}

show sinfo
show sinfo -o %P
show sinfo -a -o '%P %G %l %p %c %m'
show sinfo -N
scontrol show config | grep -E '^(MinJobAge|SLURM_VERSION) '
sacctmgr -n -s list user "$USER" format=account%20 | grep roost
sshare -U --format Account%20 --noheader | grep -o roost

cat >task.sh <<'END'
trap 'echo task got USR2; scontrol requeue "$SLURM_JOB_ID" 2>/dev/null || echo not requeued' USR2
echo "ready $SLURM_JOB_ID"
while :; do read -rt 0.2 <>fifo; done
END
cat >job.sh <<'END'
#!/bin/bash
#SBATCH --no-requeue --signal B:USR2@30 -t 90
trap 'echo script got USR1' USR1
srun --unbuffered bash task.sh &
while :; do wait; done
END
mkdir sub; mkfifo fifo
submit ok --parsable --export=ALL,K=V --signal=B:INT@30 --comment rule_a -D "$PWD/sub" --wrap='echo "$SLURM_JOB_ID $K ${PWD##*/}"'
submit bad --wrap='exit 3'
submit array --array=0-1%1 --signal=USR2@90 --wckey=submitit --open-mode=append --output="$PWD/%A_%a.out" <<'END'
#!/bin/sh
exit $SLURM_ARRAY_TASK_ID
END
submit running -c 2 -o running.out job.sh
submit held --hold --exclusive -t 1-2 --array=1-5%2 --wrap=true
submit dependent -d "afterok:$running" --wrap=true
await '[ -s running.out ] && [ -e "${array}_1.out" ]'
await '[ "$(sacct -XnP -o State -j "$ok,$bad,$array,$running,$held,$dependent" | sort | xargs)" = "COMPLETED COMPLETED FAILED FAILED PENDING PENDING RUNNING" ]'
await '[ "$(squeue -h -j "$dependent" -o %r)" = Dependency ]'
cat "sub/slurm-$ok.out"

show squeue -j "$dependent"
show squeue -S j -o '%.6j|%9T|%.11l|%C|%D|%m|%K|%R'
show squeue -n running -O Name,State:.9,NumCPUs:3
squeue --noheader --format='%i %t' --job "$running,$dependent,$ok" | sort -k2
squeue --noheader -o '%i %t' -t all -u "$USER" -S j,t
squeue -h --format '%i %t %M' -S j | sed 's/ R [0-9]:[0-9][0-9]$/ R M:SS/'
squeue -h -j "${held}_2" -o %r
show squeue -j 999
show sacct -o JobID,State,NodeList --parsable2 -j "$array" -j "$held"
show sacct -X --noheader --format=jobid,state%20 --job "$ok,$bad,$running"
show sacct -X --parsable2 --clusters all --noheader --format=JobIdRaw,State --starttime "$(date -d '2 days ago' +%FT%H:00)" --endtime now --name bad
show sacct -n -j "$ok,$bad" --format JobIDRaw,State,ExitCode -P -S 1970-01-01
show sacct -X -j "$bad"
show sacct -j "$bad" -o jobname%3,user,state%-7,nnodes,ncpus,ntasks,reqmem
show sacct -j "$ok" -o State,DerivedExitCode
show sacct -j 999 -bp
scontrol show jobid -dd "$running" | grep -oE '\b(JobId|JobName|UserId|JobState|TimeLimit|NodeList|NumNodes|NumCPUs|MinMemoryNode)=\S*'

show scancel "$running" --signal USR2
await 'grep -q requeued running.out'
show scancel -b -s SIGUSR1 "$running"
await 'grep -q USR1 running.out'
cat running.out
show scancel "$held" "$dependent" "$ok"
show scancel --name running
show scancel
await '[ "$(sacct -XnP -o State -j "$running,$held,$dependent" | grep -c CANCELLED)" = 3 ]'
sacct -XnP -o JobName,JobID,State,ExitCode -j "$running,$held,$dependent" | sed 's/ by 0//' | sort

show sbatch -QW --mem=100 --array=1-4 --wrap='exit $((SLURM_ARRAY_TASK_ID * 3 % 8))'

echo input | srun --ntasks 2 -l sh -c 'echo "$SLURM_JOB_NAME $SLURM_NTASKS $(cat)"; exit 4' | sort
echo "status ${PIPESTATUS[1]}"
