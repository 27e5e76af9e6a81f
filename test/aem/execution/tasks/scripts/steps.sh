#!/bin/bash
#SBATCH --job-name=steps --nodes=2 --ntasks-per-node=2 --mem=400 --time=5 --output=steps.out
# Prints the same under Slurm and roost. Node names and job ids differ, so they are left out.
hosts=($(scontrol show hostnames))
place() { echo "$SLURM_PROCID/$SLURM_NTASKS node $SLURM_NODEID/$SLURM_NNODES local $SLURM_LOCALID of $SLURM_GTIDS"; }
export -f place
sizes='^SLURM_(N[A-Z]*S|.*_NODES?|.*_TASKS?|JOB_NAME|NODEID|PROCID|LOCALID|GTIDS|STEP_?ID|UMASK)='

echo "== variables, ${#hosts[@]} hosts"
env | grep -E "$sizes" | sort
srun -n3 --output=variables-%t env
grep -E "$sizes" variables-2 | sort
srun -N1 -n1 -c2 env | grep -E "$sizes" | sort

echo '== layouts'
srun bash -c place | sort
srun -n3 --distribution=cyclic -l bash -c place | sort
srun -N1 -n2 -r1 bash -c 'place; [ "$SLURMD_NODENAME" = "$0" ] && echo second' "${hosts[1]}" | sort
[ "$(srun -N1 -n1 -w "${hosts[1]}" printenv SLURMD_NODENAME)" = "${hosts[1]}" ] && echo named
srun -n5 true 2>/dev/null; echo "too many: $?"
srun -n6 --ntasks-per-node=3 --overcommit printenv SLURM_STEP_TASKS_PER_NODE | uniq
printf '# roles\n0 echo leader\n1-3 echo worker %%t %%o\n' >roles
srun --multi-prog roles extra | sort
scontrol show hostnames 'a[08-10],b'

echo '== environment and input'
export GREETING="it's \"here\"" OTHER=other
srun -n2 printenv GREETING
srun -n2 --export=OTHER,NEW=new /bin/sh -c 'echo "[$GREETING] $OTHER $NEW"'
seq 3 | srun -l wc -l | sort
echo one | srun -n2 -l --input=1 sh -c '[ $SLURM_PROCID = 0 ] || cat'
srun -n2 --input=roles wc -l

echo '== files'
mkdir -p 'sub dir' && printf '#!/bin/sh\necho "${PWD##*/}" >made-$SLURM_PROCID\necho more >>../log\n' >tool && chmod +x tool
echo first >log
srun -D 'sub dir' "$PWD/tool"
cat 'sub dir'/made-* log
srun -N1 -n1 -r1 sh -c 'wc -l <log; rm -r "sub dir"'
[ -e 'sub dir' ] || echo removed
srun -n2 -o 'o-%x-%2t-%n-%s-%%' -e 'e-%J' sh -c 'echo out; echo err >&2'
grep . o-* e-* | sed "s/^e-$SLURM_JOB_ID/e-ID/"

echo '== exit codes'
srun sh -c 'exit $((SLURM_PROCID * 2))' 2>/dev/null; echo "highest: $?"
srun -n2 ./missing 2>/dev/null; echo "missing: $?"
srun -n2 sh -c 'kill -KILL $$' 2>/dev/null; echo "killed: $?"
srun -n2 -K sh -c '[ $SLURM_PROCID = 0 ] && exit 3; exec sleep 200' 2>/dev/null || echo 'stopped after a failure'

echo '== concurrent steps'
for item in 1 2 3 4 5; do srun --exclusive -N1 -n1 --mem=50 sh -c "echo $item >item-$item" 2>/dev/null & done
wait
cat item-*
exit 7
