/* A Wipe: tells what goes and what stays, and then has the cluster wipe the path. */
#include <string.h>

#include "fs/service/control/files.h"
#include "fs/service/request/request.h"
#include "fs/service/request/wait.h"

/* All members rewrite these rows at once, while writes wait. So many take about a second. */
enum { VERSIONS_MAX = 100000 };

struct survey {
    struct request *r;
    int64_t n_rows;
};

static int tell_finding(void *data, const struct store_wipe_finding *f)
{
    struct survey *s = data;
    Qfr__WipeFinding finding = QFR__WIPE_FINDING__INIT, *findings = &finding;
    Qfr__Reply reply = QFR__REPLY__INIT;

    s->n_rows += f->n_rows;
    if (s->n_rows > VERSIONS_MAX) {
        buf_printf(&s->r->why,
                   "it has more than 100,000 old versions: wipe smaller paths, forget the older "
                   "ones with quorumfs compact first, or wipe all with quorumfs compact --wipe");
        return QE_2BIG;
    }
    finding.effect = f->effect;
    finding.path = (char *)(uintptr_t)f->path;
    finding.n_contents = f->n_contents;
    reply.findings = &findings;
    reply.n_findings = 1;
    return s->r->cancel.is_cancelled(s->r->cancel.data) ? QE_SHUTDOWN : request_reply(s->r, &reply);
}

static int submit(struct request *r, const struct store_op *op, int64_t *rev)
{
    struct store_command cmd = *request_caller(r);
    struct replica_request request;
    struct answer answer;
    int err = replica_accepts(r->sv.replica, op);

    if (err)
        return err;
    cmd.ops = op;
    cmd.n_ops = 1;
    request = answer_expect(&answer);
    replica_submit(r->sv.replica, &request, &cmd);
    err = answer_wait(&answer);
    *rev = answer.rev;
    return err;
}

int request_wipe(struct request *r, const Qfr__Wipe *wipe)
{
    const struct store_op op = {.kind = STORE_OP_COMPACT,
                                .flags = STORE_COMPACT_PATH,
                                .bytes = {wipe->path, strlen(wipe->path)}};
    Qfr__Reply reply = QFR__REPLY__INIT;
    struct store_glance g;
    int err;

    replica_glance(r->sv.replica, &g);
    if (g.level < STORE_WIPE_PATH_LEVEL)
        return control__needs_level("a wipe of one path", STORE_WIPE_PATH_LEVEL, &r->why);
    if (request_is_read_only(r))
        return QE_ROFS;
    reply.revision = r->head;
    err = store_wipe_survey(r->sv.reader, op.bytes, tell_finding, &(struct survey){.r = r});
    if (!err && !wipe->is_dry_run)
        err = submit(r, &op, &reply.revision);
    return err ? err : request_reply(r, &reply);
}
