# Counts the words in a text on four machines. Each unit counts every fourth line; add the results to get the total.
#   roost submit examples/wordcount.yaml
#   roost logs -f @last
name: wordcount
where: Memory >= 64MiB && member("bash", Software)
nodes: 4
stage:
  in: [mariner.txt]
run: |
  awk -v units="$ROOST_COUNT" -v unit="$ROOST_INDEX" '
    NR % units == unit { words += NF }
    END { printf "unit %d of %d: %d words\n", unit, units, words }
  ' mariner.txt
limits: { time: 1m }
