rule shout:
    input: "slow.txt"
    output: "result.txt"
    shell: "tr a-z A-Z <{input} >{output}"

rule slow:
    output: "slow.txt"
    shell: "echo attempt $ROOST_ATTEMPT >>{output}; touch started; test $ROOST_ATTEMPT -gt 1 || sleep 600"
