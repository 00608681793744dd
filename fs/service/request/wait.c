#include "fs/service/request/wait.h"

#include <semaphore.h>

static void answered(struct replica_request *request, int err, int64_t rev, uint64_t ino)
{
    struct answer *answer = request->data;

    answer->rev = rev;
    answer->ino = ino;
    answer->err = err;
    sem_post(&answer->given);
}

struct replica_request answer_expect(struct answer *answer)
{
    sem_init(&answer->given, 0, 0);
    return (struct replica_request){.data = answer, .cb = answered};
}

int answer_wait(struct answer *answer)
{
    while (sem_wait(&answer->given))
        continue;
    sem_destroy(&answer->given);
    return answer->err;
}

int wait_for_newest(struct replica *replica)
{
    struct answer answer;
    struct replica_request request;

    if (!replica_barrier_needed(replica) || replica_fresh(replica))
        return 0;
    request = answer_expect(&answer);
    replica_barrier(replica, &request);
    return answer_wait(&answer);
}
