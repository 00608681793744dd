/* What HTTPS_PROXY and NO_PROXY mean, and what a proxy's answer does. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "replica/caller/proxy.h"
#include "store/base/err.h"

static void no_proxy_names_domains_addresses_and_networks(void **state)
{
    static const struct {
        const char *no_proxy, *target;
        bool is_proxied;
    } cases[] = {
        {"", "q.example.org:7400", true},
        {" ,, ", "q.example.org:7400", true},
        {".", "q.example.org.:7400", true},
        {"a,*", "10.1.2.3:7400", false},
        {"example.org", "q.example.org:7400", false},
        {"example.org", "example.org.:7400", false},
        {"example.org", "badexample.org:7400", true},
        {"a b, .EXAMPLE.org.", "q.example.org:7400", false},
        {"*.example.org", "q.example.org:7400", false},
        {"example.org:7400", "q.example.org:7400", false},
        {"example.org:443", "q.example.org:7400", true},
        {"10.1.2.3", "10.1.2.3:7400", false},
        {"10.1.2.3:7400", "10.1.2.3:7400", false},
        {"10.1.2.3", "10.1.2.33:7400", true},
        {"2.3", "10.1.2.3:7400", true},
        {"172.16.0.0/12", "172.31.255.1:7400", false},
        {"172.16.0.0/12", "172.32.0.1:7400", true},
        {"0.0.0.0/0", "10.1.2.3:7400", false},
        {"0.0.0.0/0", "[fd00::1]:7400", true},
        {"10.1.2.3/33,10.0.0.0/,10.0.0.0/x,/8", "10.1.2.3:7400", true},
        {"fd00:0::1", "[fd00::1]:7400", false},
        {"[fd00::1]", "[fd00::1]:7400", false},
        {"[fd00::1]:443", "[fd00::1]:7400", true},
        {"fc00::/7", "[fd00::1]:7400", false},
        {"", "127.0.1.1:7400", false},
        {"", "[::1]:7400", false},
        {"", "localhost:7400", false},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct address target;

        assert_int_equal(address_parse(cases[i].target, &target), 0);
        if (proxy_applies(cases[i].no_proxy, &target) != cases[i].is_proxied)
            fail_msg("NO_PROXY=%s is wrong for %s", cases[i].no_proxy, cases[i].target);
    }
}

static void a_url_gives_host_port_and_credentials(void **state)
{
    static const struct {
        const char *url, *host, *port, *basic;
    } cases[] = {
        {"proxy", "proxy", "80", NULL},
        {"HTTP://proxy:3128/\r", "proxy", "3128", NULL},
        {"http://[fd00::1]", "fd00::1", "80", NULL},
        {"http://@proxy:1", "proxy", "1", NULL},
        {"a:b@[fd00::1]:8080", "fd00::1", "8080", "Basic YTpi\r\n\r\n"},
        {"http://a@proxy", "proxy", "80", "Basic YTo=\r\n"},
        {"http://a:%40%0a%@proxy", "proxy", "80", "Basic YTpACiU=\r\n"},
        {"http://a:b/@#@proxy", "proxy", "80", "Basic YTpiL0Aj\r\n"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct buf request = {0};
        struct address proxy;

        assert_null(proxy_parse(cases[i].url, &proxy));
        assert_string_equal(proxy.host, cases[i].host);
        assert_string_equal(proxy.port, cases[i].port);
        assert_int_equal(proxy_put_request(cases[i].url, "q:7400", &request), 0);
        if (cases[i].basic)
            assert_non_null(strstr(buf_cstr(&request), cases[i].basic));
        else
            assert_null(strstr(buf_cstr(&request), "Authorization"));
        buf_fini(&request);
    }
}

static void a_bad_url_is_refused(void **state)
{
    static const char *const urls[] = {"http://",     "https://a:b@proxy", "socks5://proxy", "a:b",
                                       "http://a:b@", "proxy:65536",       "fd00::1"};
    struct address proxy;

    (void)state;
    for (size_t i = 0; i < sizeof urls / sizeof *urls; i++)
        if (!proxy_parse(urls[i], &proxy))
            fail_msg("%s is taken", urls[i]);
}

static void only_a_whole_answer_of_success_opens_the_tunnel(void **state)
{
    static const struct {
        const char *answer;
        int err;
    } cases[] = {
        {"HTTP/1.1 2", QE_AGAIN},
        {"HTTP/1.1 200 OK\r\nVia: x\r\n", QE_AGAIN},
        {"HTTP/1.1 200 OK\r\nVia: x\r\n\r\n", 0},
        {"HTTP/1.0 204\n\n", 0},
        {"HTTP/1.1 100 Continue\r\n", QE_AGAIN},
        {"HTTP/1.1 100 Continue\r\n\r\n", QE_AGAIN},
        {"HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\n", QE_AGAIN},
        {"HTTP/1.1 100\n\nHTTP/1.1 103 Hints\r\nLink: x\r\n\r\nHTTP/1.1 200 OK\r\n\r\n", 0},
        {"HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 403 hunter2\r\n", QE_IO},
        {"HTTP/1.1 407 hunter2\r\n", QE_IO},
        {"HTTP/1.1 2000\r\n\r\n", QE_IO},
        {"HTTP/1.1\n200\n\n", QE_IO},
        {"SSH-2.0-hunter2\r\n", QE_IO},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct buf why = {0};

        assert_int_equal(proxy_take_answer(cases[i].answer, &why), cases[i].err);
        assert_null(strstr(buf_cstr(&why), "hunter2"));
        buf_fini(&why);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_proxy_names_domains_addresses_and_networks),
        cmocka_unit_test(a_url_gives_host_port_and_credentials),
        cmocka_unit_test(a_bad_url_is_refused),
        cmocka_unit_test(only_a_whole_answer_of_success_opens_the_tunnel),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
