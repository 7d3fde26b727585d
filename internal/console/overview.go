package console

func (s *Server) routeOverview() {}
